import type { CommandContext } from '../../../overlay/contract/index.ts'
import { fetchPause, sendJobActionToAll, shortId } from '../../client/index.ts'

/** `roost job suspend JOB...`: pauses running jobs. They keep their memory. */
export async function suspend(
  context: CommandContext,
  names: readonly string[],
  { reason }: { readonly reason?: string },
): Promise<void> {
  await sendJobActionToAll(context, 'suspend', { names, reason, describe: ({ id }) => `${shortId(id)} is suspended` })
}

/** Implements `roost job resume JOB...`. */
export async function resume(context: CommandContext, names: readonly string[]): Promise<void> {
  await sendJobActionToAll(context, 'resume', {
    names,
    describe: async (job, grid) => {
      const pause = await fetchPause(grid, job)
      return `${shortId(job.id)} ${pause === undefined ? `is resumed: ${job.state}` : `cannot continue yet: ${pause}`}`
    },
  })
}
