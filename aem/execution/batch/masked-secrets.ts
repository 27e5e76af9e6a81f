import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { quoted } from '../system/index.ts'
import { MASKED_SECRETS_FILE } from '../unit-secrets.ts'

/** Subtracts the second file's numbers from the first's, and prints the bytes as octal escapes. */
const UNMASK = String.raw`NR == FNR { masked[FNR] = $1; next } { printf "\\%03o", (masked[FNR] + 256 - $1) % 256 }`

/**
 * Returns shell commands that export secret variables on a batch host, which has no key and may have only POSIX tools.
 * Batch systems store a job's script and environment, so the values can be in neither. They are encrypted with a
 * one-time pad instead: the pad is in the script, and the rest is a private file that the script deletes.
 */
export function maskSecrets(directory: string, variables: Readonly<Record<string, string>>): string {
  const clear = Buffer.from(exportCommands(variables))
  if (clear.length === 0) return ''
  const pad = randomBytes(clear.length)
  const file = join(directory, MASKED_SECRETS_FILE)
  writeFileSync(file, `${clear.map((byte, index) => byte + pad.readUInt8(index)).join('\n')}\n`, { mode: 0o600 })
  // printf is built into the shell, so the values appear in no process's arguments.
  return `ROOST_UNMASKED=$(printf '%s\\n' ${pad.join(' ')} | awk ${quoted(UNMASK)} ${quoted(file)} -) || exit
rm -f ${quoted(file)}
eval "$(printf "$ROOST_UNMASKED")"
`
}

/** Returns shell commands that export variables. `command` keeps the shell from exiting on a read-only one. */
export function exportCommands(variables: Readonly<Record<string, string>>): string {
  return Object.entries(variables)
    .map(([name, value]) => `command export ${name}=${quoted(value)} 2>/dev/null`)
    .join('\n')
}
