import { parseDurationMs, shape, type Shape } from '../../../overlay/index.ts'
import { isJobId, jobId, SIGNAL_NUMBERS, signalName } from '../base/index.ts'
import { malformedJob, type FieldReader } from './fields/index.ts'

/** How to checkpoint a job whose program can resume from its sandbox (docs/guides/failures.md). */
export interface CheckpointPlan {
  /** The checkpoint interval. Without it, checkpoints happen only on request or on an exit with `CHECKPOINTED_CODE`. */
  readonly everyMs?: number
  /** The signal that announces a checkpoint. The program then has `withinMs` to write its state. */
  readonly signal?: string
  readonly withinMs?: number
  /** A tool on the node that saves the processes of a program that cannot save itself. */
  readonly tool?: string
  /** A checkpoint to resume from, taken by a finished job of the same owner. */
  readonly from?: PastCheckpoint
}

/** A checkpoint of another job, written as `ID/NUMBER`. */
export interface PastCheckpoint {
  readonly job: string
  readonly checkpoint: number
}

/** The exit code with which a program asks to be restarted after saving its state. It follows HTCondor's convention. */
export const CHECKPOINTED_CODE = 85

/** The shortest interval. More frequent checkpoints would leave little time for work. */
const EVERY_MS_MIN = 1_000
const EVERY_MS_MAX = 366 * 86_400_000
const WITHIN_MS_MAX = 3_600_000
/** The signal for the checkpoint tool's wrapper. Other processes ignore it by default (signal(7)). */
const TOOL_SIGNAL = 'URG'
const TOOL_CHARS_MAX = 32
/** The default time to write state, enough for a few gigabytes. */
const WITHIN_MS_DEFAULT = 10_000

export const checkpointPlan: Shape<CheckpointPlan> = shape.record({
  everyMs: shape.optional(shape.integer(EVERY_MS_MIN, EVERY_MS_MAX)),
  signal: shape.optional(signalName),
  withinMs: shape.optional(shape.integer(0, WITHIN_MS_MAX)),
  tool: shape.optional(shape.text(TOOL_CHARS_MAX)),
  from: shape.optional(shape.record({ job: jobId, checkpoint: shape.integer(1) })),
})

/** Parses `checkpoint`, which is a boolean or a mapping. */
export function readCheckpointPlan(job: FieldReader): CheckpointPlan | undefined {
  const value = job.take('checkpoint')
  if (value === undefined || value === false) return undefined
  if (value === true) return {}
  if (typeof value !== 'object' || value === null)
    throw malformedJob(['checkpoint'], 'expected true, or `{ every: 10m, signal: USR1, within: 30s }`')
  const table = job.table('checkpoint')!
  const duration = (name: string, [min, max]: readonly [number, number], words: string): number | undefined => {
    const parse = (text: unknown): number | undefined => {
      const ms = parseDurationMs(text)
      return ms !== undefined && ms >= min && ms <= max ? ms : undefined
    }
    return table.quantity(name, parse, `a duration ${words}`)
  }
  const everyMs = duration('every', [EVERY_MS_MIN, EVERY_MS_MAX], 'from 1s to 366 days, such as `10m`')
  const withinMs = duration('within', [0, WITHIN_MS_MAX], 'of at most an hour, such as `30s`')
  const signal = table.text('signal', SIGNAL_CHARS_MAX)?.replace(/^SIG/, '')
  const tool = table.text('with', TOOL_CHARS_MAX)
  const from = readPast(table.text('from', FROM_CHARS_MAX))
  table.refuseOthers({})
  if (signal !== undefined && !(signal in SIGNAL_NUMBERS))
    throw malformedJob(['checkpoint', 'signal'], 'expected a signal name such as `USR1`')
  if (tool !== undefined && !/^[a-z]+$/.test(tool))
    throw malformedJob(['checkpoint', 'with'], 'expected the name of a checkpoint tool such as `dmtcp`')
  if (tool !== undefined && signal !== undefined)
    throw malformedJob(['checkpoint', 'signal'], '`signal` and `with` cannot be combined')
  if (signal === undefined && withinMs !== undefined)
    throw malformedJob(['checkpoint', 'within'], '`within` requires `signal`')
  return {
    ...(from && { from }),
    ...(everyMs !== undefined && { everyMs }),
    ...(signal !== undefined && { signal, withinMs: withinMs ?? WITHIN_MS_DEFAULT }),
    ...(tool !== undefined && { tool, signal: TOOL_SIGNAL, withinMs: WITHIN_MS_MAX }),
  }
}

const SIGNAL_CHARS_MAX = 16
const FROM_CHARS_MAX = 64

function readPast(text: string | undefined): PastCheckpoint | undefined {
  if (text === undefined) return undefined
  const [, job = '', number] = /^([^/]+)\/(\d{1,7})$/.exec(text) ?? []
  if (isJobId(job) && Number(number) > 0) return { job, checkpoint: Number(number) }
  throw malformedJob(
    ['checkpoint', 'from'],
    'expected a full job id and a checkpoint number, as in `ID/3`; `roost job restart` fills in both',
  )
}
