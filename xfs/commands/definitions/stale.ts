import type { Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'

const READERS: ReadonlySet<string> = new Set([
  'ls',
  'stat',
  'du',
  'find',
  'where',
  'cat',
  'head',
  'tail',
  'get',
  'sync',
  'export',
  'mount',
])

const SHARED_NAME_WARNING = 'several volumes have this name, and the oldest was used; see `roost doctor`'

/**
 * Calls `register`, and adds `--stale` to the commands that read. With it, their requests and output say so. Without it,
 * the output of any command says if it has worked offline, or used a name that several volumes have.
 */
export function withStaleOption(
  fs: Command,
  context: CommandContext,
  register: (context: CommandContext) => void,
): void {
  // Commands get their context before their options are parsed.
  let current = context
  register(new Proxy(context, { get: (_, name) => Reflect.get(current, name) }))
  fs.hook('preAction', async (_, command) => {
    // A mount reports this itself.
    if (command.name() === 'mount') return
    const { markingOutput } = await import('../../../lib/terminal/index.ts')
    const { OFFLINE_WARNING: warning } = await import('../../protocol/index.ts')
    current = markingOutput(context, { header: 'roost-offline', field: 'isOffline', warning })
    current = markingOutput(current, {
      header: 'roost-shared-name',
      field: 'isNameShared',
      warning: SHARED_NAME_WARNING,
    })
  })
  for (const command of fs.commands.filter((one) => READERS.has(one.name())))
    command
      .option('--stale', 'read without a quorum, from copies that may be out of date')
      .hook('preAction', async () => {
        if (!command.opts()['stale']) return
        const { acceptingStale } = await import('../../../lib/terminal/index.ts')
        const warning = 'reading without a quorum; the result may be out of date'
        current = acceptingStale(context, { plugin: 'xfs', warning, isCertain: true })
      })
}
