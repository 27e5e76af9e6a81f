import { shape, type Shape } from '../../../overlay/index.ts'
import { malformedJob, type FieldReader } from './fields/index.ts'
import type { RetryCounts } from './retry.ts'

/**
 * An existing process on the job's origin that becomes its only unit. It is identified by pid and start time, because
 * pids are reused. It cannot be restarted, and only its parent sees its exit status.
 */
export interface AttachedProcess {
  readonly pid: number
  readonly begun: string
}

const PID_MAX = 2 ** 31 - 1
const BEGUN_CHARS_MAX = 64

export const attachedProcess: Shape<AttachedProcess> = shape.record({
  pid: shape.integer(1, PID_MAX),
  begun: shape.text(BEGUN_CHARS_MAX),
})

export const ATTACHED_RETRIES: RetryCounts = { nodeLoss: 0, exit: 0 }

/** The fields that say how and where to start a program. */
const LAUNCH_FIELDS = [
  ...['run', 'reserve', 'where', 'rank', 'nodes', 'spread', 'pack', 'array', 'env', 'limits', 'isolate', 'container'],
  ...['stage', 'workdir', 'retry', 'on-node-loss', 'checkpoint', 'reservation', 'gpus', 'kerberos'],
]

/** Parses `attach`. Returns undefined if it is not set. */
export function readAttached(job: FieldReader): AttachedProcess | undefined {
  const table = job.table('attach')
  if (!table) return undefined
  const needless = LAUNCH_FIELDS.find((name) => job.take(name) !== undefined)
  if (needless !== undefined) throw malformedJob([needless], 'this field does not apply to an attached process')
  const pid = table.count('pid', PID_MAX)
  const begun = table.text('begun', BEGUN_CHARS_MAX)
  table.refuseOthers({})
  if (pid === undefined || begun === undefined)
    throw malformedJob(['attach'], 'expected `{ pid, begun }`; `roost job attach PID` fills in both')
  return { pid, begun }
}
