import type { PeerId } from '../../../overlay/index.ts'
import { formOf, type SubmittedForm } from '../http/index.ts'
import type { ControllerClient } from '../peers/index.ts'

/** How long the input files may take to the others who keep the job. */
const SPREAD_MS_MAX = 60_000

/** Gives the input files of a job to others who keep it, and says how many have them then. */
export async function replicateInputs(
  form: SubmittedForm,
  replicas: readonly PeerId[],
  controllers: Pick<ControllerClient, 'ask'>,
): Promise<number> {
  const signal = AbortSignal.timeout(SPREAD_MS_MAX)
  const copying = replicas.map((replica) =>
    controllers.ask(replica, '/copies', { method: 'POST', body: formOf(form), signal }),
  )
  return (await Promise.allSettled(copying)).filter(({ status }) => status === 'fulfilled').length
}
