import type { CommandContext } from '../../../overlay/contract/index.ts'
import { isFinal } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { sendJobActionToAll, shortId } from '../../client/index.ts'
import { actOnSelection, type ActionOptions } from './selection.ts'

/**
 * `roost cancel JOB...`: returns once the controllers have stored the request. `roost wait` waits until the jobs have
 * ended.
 */
export async function cancel(
  context: CommandContext,
  names: readonly string[],
  { reason, force, ...filters }: ActionOptions & { readonly force?: boolean },
): Promise<void> {
  const describe = ({ id, state, description }: Job): string =>
    `${shortId(id)} ${isFinal(state) ? `has ended: ${state}` : 'is being cancelled'}` +
    (description?.children ? '; any unfinished children are being cancelled' : '')
  await actOnSelection(context, 'cancel', names, filters, (targets) =>
    sendJobActionToAll(context, 'cancel', { ...targets, reason, force, describe }),
  )
}
