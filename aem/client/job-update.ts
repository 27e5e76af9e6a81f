import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, parseBytes, parseDurationMs, RoostError } from '../../overlay/index.ts'
import {
  ELEMENTS_COUNT_MAX,
  mergeFields,
  readDescription,
  TIME_LIMIT_MS_MAX,
  UNSETTLED_UPDATE,
  type JobChanges,
  type JobFields,
} from '../protocol/index.ts'
import type { Job } from '../service/index.ts'
import { shortId } from './format.ts'
import { sendJobAction } from './job-action.ts'
import { showJob } from './job-api.ts'

/** How long an update waits for workers to learn the outcome of the previous one, and how often it is sent. */
const SETTLE_MS_MAX = 15_000
const SETTLE_POLL_MS = 250

/** The changes to a job, as a user writes them. */
export interface UpdateRequest {
  /** Seconds, a duration, a difference such as `+2h`, or `unlimited`. */
  readonly time?: string | number | undefined
  readonly memory?: string | number | undefined
  readonly cores?: number | undefined
  readonly where?: string | undefined
  readonly priority?: number | undefined
  /** The most array elements that run at once, or 0 for any number. */
  readonly throttle?: number | undefined
}

/** Updates a job. Waits for a worker that lags behind, as it may just after control of the job has moved. */
export async function updateJob(context: CommandContext, name: string, request: UpdateRequest): Promise<Job> {
  for (const untilMs = Date.now() + SETTLE_MS_MAX; ;)
    try {
      return await sendRevision(context, name, request)
    } catch (thrown) {
      // The job is unchanged after this refusal, so a relative time is not added twice.
      const { code, message } = asRoostError(thrown)
      if (code !== 'CONFLICT' || !message.includes(UNSETTLED_UPDATE) || Date.now() > untilMs) throw thrown
      await new Promise((resolve) => setTimeout(resolve, SETTLE_POLL_MS))
      if (context.signal.aborted) throw thrown
    }
}

/** Signs and sends the next revision of a job, which repeats all earlier changes. */
async function sendRevision(context: CommandContext, name: string, request: UpdateRequest): Promise<Job> {
  const { id, description, changes: earlier } = await showJob(context, name)
  if (!description)
    throw new RoostError('DENIED', `only its owner may update job ${shortId(id)}`, {
      hint: 'see its owner with `roost show JOB`',
    })
  const changes = { ...(earlier as JobChanges | undefined), ...readChanges(request, description.limits.timeMs) }
  return sendJobAction(context, 'update', { id, revision: (description.revision ?? 0) + 1, changes })
}

function readChanges(
  { time, memory, cores, where, priority, throttle }: UpdateRequest,
  limitMs: number | undefined,
): JobChanges {
  const fields = {
    ...(cores !== undefined && { cores }),
    ...(where !== undefined && { where }),
    ...(priority !== undefined && { priority }),
  }
  readDescription({ run: 'true', ...fields })
  const memoryBytes = parseBytes(memory)
  if (memory !== undefined && !memoryBytes) throw usage(`invalid memory "${memory}"`, 'give a size such as 8GiB')
  if (throttle !== undefined && !(Number.isInteger(throttle) && throttle >= 0 && throttle <= ELEMENTS_COUNT_MAX))
    throw usage('invalid throttle', `give a number of elements up to ${ELEMENTS_COUNT_MAX}, or 0 for no throttle`)
  const changes = {
    ...fields,
    ...(time !== undefined && { timeMs: readTimeLimit(time, limitMs) }),
    ...(memoryBytes !== undefined && { memoryBytes }),
    ...(throttle !== undefined && { atOnce: throttle }),
  }
  if (Object.keys(changes).length > 0) return changes
  throw usage('nothing to change', 'give a new time, memory, cores, where, priority or throttle')
}

function readTimeLimit(time: string | number, limitMs: number | undefined): number {
  if (/^(unlimited|none)$/i.test(String(time))) return 0
  // Slurm reads this as minutes and a job file as seconds. The wrong guess would end the job early.
  if (typeof time === 'string' && /^[+-]?[\d.]+$/.test(time))
    throw usage(`time "${time}" has no unit`, `write ${time}m for minutes or ${time}s for seconds`)
  const sign = typeof time === 'string' ? /^[+-]/.exec(time)?.[0] : undefined
  const givenMs = parseDurationMs(sign ? String(time).slice(1) : time)
  if (givenMs === undefined)
    throw usage(`invalid time "${time}"`, 'give a limit such as 12h, a difference such as +30m, or "unlimited"')
  if (sign && limitMs === undefined)
    throw usage('the job has no time limit to add to or subtract from', 'give a limit such as 12h')
  const timeMs = sign ? limitMs! + (sign === '+' ? givenMs : -givenMs) : givenMs
  if (timeMs > 0 && timeMs <= TIME_LIMIT_MS_MAX) return timeMs
  throw usage(`time "${time}": the limit must be above 0 and at most 366 days`, 'use "unlimited" to remove it')
}

function usage(message: string, hint: string): RoostError {
  return new RoostError('USAGE', message, { hint })
}

/** Applies a job's updates to its submitted fields, so that a new job can repeat it as it last was. */
export function withUpdates(submitted: JobFields, { changes, description }: Job): JobFields {
  if (!changes || !description) return submitted
  const { limits, tasks, env, array, wholeArray = array } = description
  const { timeMs, memoryBytes, cores, where, priority, atOnce } = changes
  const { perNode, ...geometry } = tasks ?? {}
  const changed = {
    ...(memoryBytes && { memory: memoryBytes, env }),
    ...(cores && { cores, ...(tasks && { tasks: { ...geometry, ...(perNode && { 'per-node': perNode }) } }) }),
    ...(where !== undefined && { where }),
    ...(priority !== undefined && { priority }),
    ...(atOnce !== undefined && wholeArray && { array: `${wholeArray.indexes}${atOnce > 0 ? `%${atOnce}` : ''}` }),
  }
  return mergeFields(
    { ...submitted, ...changed },
    {
      limits: {
        ...(timeMs !== undefined && { time: timeMs / 1_000 || null }),
        ...(limits.memoryBytes && { memory: limits.memoryBytes }),
      },
    },
  )
}
