import type { CommandContext } from '../../overlay/contract/index.ts'
import { shortId } from './format.ts'
import { wishAll } from './job-action.ts'

/** `roost suspend JOB...`: pauses running jobs. They keep their memory. */
export async function suspend(
  context: CommandContext,
  names: readonly string[],
  { reason }: { readonly reason?: string },
): Promise<void> {
  await wishAll(context, 'suspend', { names, reason, tell: ({ id }) => `${shortId(id)} is suspended` })
}

/** `roost resume JOB...` */
export async function resume(context: CommandContext, names: readonly string[]): Promise<void> {
  await wishAll(context, 'resume', { names, tell: ({ id, state }) => `${shortId(id)} is resumed: ${state}` })
}
