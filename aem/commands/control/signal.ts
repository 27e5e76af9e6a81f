import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { sendJobActionToAll, shortId, signalNamed } from '../../client/index.ts'

/** `roost job signal JOB NAME`: signals all running units, or those selected with `--unit`. */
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
