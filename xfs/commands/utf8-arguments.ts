import { isUtf8 } from 'node:buffer'
import { readFile } from 'node:fs/promises'
import { RoostError } from '../../overlay/index.ts'

/**
 * Throws `EINVAL` if the command line is not valid UTF-8. Node replaces invalid bytes with U+FFFD, so two different
 * names could otherwise refer to the same file. U+FFFD itself is valid in a name, and only the raw bytes in /proc
 * distinguish the two cases. Systems without /proc are not checked.
 */
export async function requireUtf8Arguments(): Promise<void> {
  const suspect = process.argv.find((argument) => argument.includes('\uFFFD'))
  if (suspect === undefined) return
  const raw = await readFile('/proc/self/cmdline').catch(() => undefined)
  if (raw && !isUtf8(raw))
    throw new RoostError('EINVAL', `argument ${JSON.stringify(suspect)} is not valid UTF-8`, {
      hint: 'names in volumes must be UTF-8; rename the file (`convmv` converts whole trees)',
    })
}
