import type { CommandContext } from '../../overlay/contract/index.ts'
import { shortId } from './format.ts'
import { wishAll } from './job-action.ts'

/** `roost hold JOB...`: prevents queued jobs from being scheduled. */
export async function hold(
  context: CommandContext,
  names: readonly string[],
  { reason }: { readonly reason?: string },
): Promise<void> {
  await wishAll(context, 'hold', { names, reason, tell: ({ id }) => `${shortId(id)} is held` })
}

/** `roost release JOB...` */
export async function release(context: CommandContext, names: readonly string[]): Promise<void> {
  await wishAll(context, 'release', { names, tell: ({ id, state }) => `${shortId(id)} is released: ${state}` })
}
