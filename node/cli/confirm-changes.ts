import { ask } from '../../lib/terminal/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { Flags } from './action.ts'
import type { Session } from './session.ts'

/** Asks whether to make the changes that were printed, unless `--yes` is given. Throws `USAGE` or `CANCELLED`. */
export async function confirmChanges({ output, signal }: Session, { yes }: Flags): Promise<void> {
  if (yes) return
  if (output.json || !process.stdin.isTTY || !process.stderr.isTTY)
    throw new RoostError('USAGE', 'nothing was changed, because these changes need your confirmation', {
      hint: 'check them with --dry-run, then add --yes',
    })
  // Ctrl-C and Ctrl-D mean no.
  const answer = await ask('Make these changes? [y/N] ', signal).catch(() => '')
  if (!/^y(es)?$/i.test(answer)) throw new RoostError('CANCELLED', 'nothing was changed')
}
