import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { isFinal, type JobEvent } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { findJob, jobEvents, showJob } from '../../client/index.ts'
import type { WaitQuery } from './schemas.ts'

/** Returns a job once it has started or ended, or as it is at the timeout. */
export async function waitFor(client: CommandContext, name: string, { until, timeoutMs }: WaitQuery): Promise<Job> {
  const job = await showJob(client, name)
  const isReached = ({ state, units }: Job): boolean =>
    isFinal(state) ||
    (until === 'started' &&
      (state === 'running' || state === 'suspended') &&
      units.every((unit) => unit.state !== 'starting'))
  if (isReached(job) || timeoutMs === 0) return job
  const done = new AbortController()
  const timer = timeoutMs === undefined ? undefined : setTimeout(() => done.abort(), timeoutMs)
  const signal = AbortSignal.any([client.signal, done.signal])
  try {
    for await (const event of jobEvents(client, job.id, { from: job.lastNumber, follow: true, signal }))
      if (until === 'started' && mayStart(event) && isReached(await findJob(client, job.id))) break
  } catch (thrown) {
    if (!done.signal.aborted) throw thrown
  } finally {
    clearTimeout(timer)
    done.abort()
  }
  return showJob(client, job.id)
}

/** Returns a job with its description. Throws `DENIED` unless the user owns it. */
export async function ownJob(client: CommandContext, name: string, unit = 0): Promise<Job> {
  const job = await showJob(client, name)
  if (!job.description)
    throw new RoostError('DENIED', `only its owner may read from or connect to job ${job.id}`, {
      hint: 'see its owner and state with `roost show JOB`',
    })
  if (!job.array && unit >= job.units.length)
    throw new RoostError('UNIT_NOT_FOUND', `job ${job.id} has no unit ${unit} (it has ${job.units.length})`)
  return job
}

function mayStart({ type }: JobEvent): boolean {
  return type !== 'queued' && type !== 'matched' && type !== 'ended'
}
