import type { CommandContext } from '../../../overlay/contract/index.ts'
import { sendJobActionToAll, shortId } from '../../client/index.ts'

/** `roost job hold JOB...`: prevents queued jobs from being scheduled. */
export async function hold(
  context: CommandContext,
  names: readonly string[],
  { reason }: { readonly reason?: string },
): Promise<void> {
  await sendJobActionToAll(context, 'hold', { names, reason, describe: ({ id }) => `${shortId(id)} is held` })
}

/** Implements `roost job release JOB...`. */
export async function release(context: CommandContext, names: readonly string[]): Promise<void> {
  await sendJobActionToAll(context, 'release', {
    names,
    describe: ({ id, state }) => `${shortId(id)} is released: ${state}`,
  })
}

/** Implements `roost job requeue JOB...`. */
export async function requeue(context: CommandContext, names: readonly string[]): Promise<void> {
  await sendJobActionToAll(context, 'requeue', { names, describe: ({ id, reason }) => `${shortId(id)}: ${reason}` })
}
