import { nearest, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { SIGNAL_NUMBERS } from '../../protocol/index.ts'
import { sendJobActionToAll, shortId } from '../client/index.ts'

/** `roost signal JOB NAME`: signals all running units, or those selected with `--unit`. */
export async function signal(
  context: CommandContext,
  name: string,
  signalName: string,
  { unit: units }: { readonly unit?: readonly number[] },
): Promise<void> {
  if (units?.some(Number.isNaN)) throw new RoostError('USAGE', '--unit must be a unit index, counted from 0')
  const known = signalNamed(signalName)
  const describe = ({ id }: { id: string }): string => `sent ${known} to ${shortId(id)}`
  await sendJobActionToAll(context, 'signal', { names: [name], signal: known, units, describe })
}

/** Normalises a signal argument: `USR1`, `SIGUSR1`, `usr1` and `10` all give `USR1`. */
function signalNamed(text: string): string {
  const name = text.toUpperCase().replace(/^SIG/, '')
  const found = Object.entries(SIGNAL_NUMBERS).find(([known, number]) => known === name || String(number) === name)
  if (found) return found[0]
  const guess = nearest(name, Object.keys(SIGNAL_NUMBERS))
  throw new RoostError('USAGE', `unknown signal ${JSON.stringify(text)}`, {
    hint: guess === undefined ? 'common signals are HUP, INT, USR1, USR2 and TERM' : `did you mean ${guess}?`,
  })
}
