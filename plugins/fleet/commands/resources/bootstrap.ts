import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { isAttributeName, RoostError, TICKET_USES_MAX } from '../../../../overlay/index.ts'
import { durationFlagMs } from '../../../../lib/terminal/index.ts'
import { encodeSigned } from '../../../../lib/common/signing/index.ts'
import { cloudConfigOf, shellScriptOf, type Bootstrap } from './bootstrap-script.ts'

interface Flags {
  readonly format: 'shell' | 'cloud-init'
  readonly package?: string
  readonly sha256?: string
  readonly label?: string[]
  readonly allow?: string
  readonly uses: string
  readonly ttl: string
  readonly sudo: boolean
}

/** `roost fleet bootstrap`: prints only the script on stdout. It contains a new ticket for node-only machines. */
export async function bootstrap(context: CommandContext, flags: Flags): Promise<void> {
  const { output } = context
  const { format, allow, uses, ttl, sudo } = flags
  const roost = packageOf(flags)
  if (allow?.trim() === '') throw new RoostError('USAGE', '--allow needs at least one name')
  const shell = shellScriptOf({ roost, allow, hasSudo: sudo, ticket: await invite(context, flags) })
  const script = format === 'shell' ? shell : cloudConfigOf(shell)
  if (output.json) output.document({ format, script })
  else output.write('stdout', Buffer.from(script))
  if (sudo)
    output.progress(
      "this script GRANTS SUDO: run as root, it gives the account roost passwordless sudo, so the grid's admins can act as root on that machine; add --no-sudo to prevent that",
      'warning',
    )
  if (!roost) {
    const otherwise = format === 'shell' ? ", or the package's path as its argument" : ''
    output.progress(`without --package, the script needs roost to be installed already${otherwise}`, 'warning')
  }
  output.progress(`keep this private: for ${ttl}, it lets ${uses} ${uses === '1' ? 'machine' : 'machines'} join`)
}

function packageOf({ package: from, sha256 }: Flags): Bootstrap['roost'] {
  if (from === undefined && sha256 === undefined) return undefined
  if (!from || !/^(https?:\/)?\/[^?\p{Cc}]+\.(deb|tar\.gz)(\?[!-~]*)?$/u.test(from))
    throw new RoostError('USAGE', "--package: expected the URL or the absolute path of roost's .deb or .tar.gz", {
      hint: '`npm run package` builds both; a machine cannot read a volume before it has joined',
    })
  if (!sha256 || !/^[\da-f]{64}$/i.test(sha256))
    throw new RoostError('USAGE', "--sha256: expected the package's hash", { hint: '`sha256sum FILE` prints it' })
  return { from, sha256 }
}

async function invite({ sign, fetch }: CommandContext, { label: labels = [], uses, ttl }: Flags): Promise<string> {
  if (!/^[1-9]\d*$/.test(uses) || Number(uses) > TICKET_USES_MAX)
    throw new RoostError('USAGE', `--uses: expected a number from 1 to ${TICKET_USES_MAX}, got "${uses}"`)
  const invalid = labels.find((label) => !isAttributeName(/^(.*?)=/.exec(label)?.[1] ?? ''))
  if (invalid !== undefined) throw new RoostError('USAGE', `--label: expected NAME=VALUE, got "${invalid}"`)
  const terms = { ttlMs: durationFlagMs('--ttl', ttl, '1m', '30d'), uses: Number(uses), role: 'node', labels }
  const body = encodeSigned(await sign('vo.invite', terms))
  const response = await fetch('/invites', { method: 'POST', headers: { 'content-type': 'application/cbor' }, body })
  return ((await response.json()) as { ticket: string }).ticket
}
