import type { CommandContext } from '../../../overlay/contract/index.ts'
import { isFinal } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { sendJobActionToAll, shortId } from '../../client/index.ts'
import { actOnSelection, type ActionOptions } from './selection.ts'

/**
 * `roost cancel JOB...`: returns once the request is stored, by a controller or else here. `roost wait` waits until the jobs have
 * ended.
 */
export async function cancel(
  context: CommandContext,
  names: readonly string[],
  { reason, force, ...filters }: ActionOptions & { readonly force?: boolean },
): Promise<void> {
  const describe = ({ id, state, description, isStale }: Job): string =>
    `${shortId(id)} ${isFinal(state) ? `has ended: ${state}` : 'is being cancelled'}` +
    (isStale && !isFinal(state) ? '; this machine keeps the request until the job has a controller again' : '') +
    (description?.children ? '; any unfinished children are being cancelled' : '')
  await actOnSelection(context, 'cancel', names, filters, (targets) =>
    sendJobActionToAll(context, 'cancel', { ...targets, reason, force, describe }),
  )
}
