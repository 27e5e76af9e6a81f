import type { CommandContext } from '../../../overlay/contract/index.ts'
import { sendJobActionToAll, shortId } from '../../client/index.ts'

/** `roost job event JOB NAME [DATA]`: appends an event to the job log, from which the job's programs receive it. */
export async function event(
  context: CommandContext,
  job: string,
  { name, data }: { readonly name: string; readonly data: string | undefined },
): Promise<void> {
  const describe = ({ id }: { id: string }): string => `sent ${name} to ${shortId(id)}`
  await sendJobActionToAll(context, 'event', { names: [job], name, data, describe })
}
