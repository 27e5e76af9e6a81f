import type { CommandContext } from '../../../overlay/contract/index.ts'
import { sendJobActionToAll, shortId } from '../../client/index.ts'
import type { Job } from '../../service/index.ts'
import { actOnSelection, type ActionOptions } from './selection.ts'

/** `roost job hold JOB...`: prevents queued jobs from being scheduled. */
export async function hold(
  context: CommandContext,
  names: readonly string[],
  { reason, ...filters }: ActionOptions,
): Promise<void> {
  const describe = ({ id }: Job): string => `${shortId(id)} is held`
  await actOnSelection(context, 'job hold', names, filters, (targets) =>
    sendJobActionToAll(context, 'hold', { ...targets, reason, describe }),
  )
}

/** Implements `roost job release JOB...`. */
export async function release(
  context: CommandContext,
  names: readonly string[],
  filters: ActionOptions = {},
): Promise<void> {
  const describe = ({ id, state }: Job): string => `${shortId(id)} is released: ${state}`
  await actOnSelection(context, 'job release', names, filters, (targets) =>
    sendJobActionToAll(context, 'release', { ...targets, describe }),
  )
}

/** Implements `roost job requeue JOB...`. */
export async function requeue(context: CommandContext, names: readonly string[]): Promise<void> {
  await sendJobActionToAll(context, 'requeue', { names, describe: ({ id, reason }) => `${shortId(id)}: ${reason}` })
}
