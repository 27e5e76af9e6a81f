import { malformedJob, type FieldReader } from './fields/index.ts'

/** Numbers of retries, by the cause of the failure. */
export interface RetryCounts {
  readonly nodeLoss: number
  readonly exit: number
}

export interface Retries extends RetryCounts {
  /** The exit codes that trigger a retry, as the job would report them. Default: all except 0. */
  readonly codes?: readonly number[]
}

/**
 * The default retries. A job that lost its node usually succeeds elsewhere, but a failed program usually fails again.
 */
const RETRIES_DEFAULT: RetryCounts = { nodeLoss: 3, exit: 0 }

/** The maximum number of retries for each cause. */
export const RETRIES_COUNT_MAX = 1_000

export const EXIT_CODE_MAX = 255

/**
 * The policy for an unreachable node: `rerun` stops its units and retries elsewhere, and `wait` leaves them running.
 */
export const NODE_LOSS_CHOICES = ['rerun', 'wait'] as const
export type NodeLossChoice = (typeof NODE_LOSS_CHOICES)[number]

/** Returns the default retries. A job that waits for its node is never started again, even after a power cut. */
export function defaultRetries(onNodeLoss: NodeLossChoice): RetryCounts {
  return onNodeLoss === 'wait' ? { ...RETRIES_DEFAULT, nodeLoss: 0 } : RETRIES_DEFAULT
}

export function readRetries(job: FieldReader): Retries {
  const defaults = defaultRetries(readNodeLossChoice(job))
  const retry = job.table('retry')
  if (!retry) return defaults
  const nodeLoss = retry.count('node-loss', RETRIES_COUNT_MAX, 0) ?? defaults.nodeLoss
  const exit = retry.count('exit', RETRIES_COUNT_MAX, 0) ?? RETRIES_DEFAULT.exit
  const codes = retry.take('codes')
  retry.refuseOthers({})
  if (codes === undefined) return { nodeLoss, exit }
  if (!areCodes(codes)) throw retry.fault(['codes'], `expected a list of exit codes from 1 to ${EXIT_CODE_MAX}`)
  if (exit === 0) throw retry.fault(['codes'], '`codes` requires `exit`, the number of retries')
  return { nodeLoss, exit, codes }
}

function areCodes(value: unknown): value is readonly number[] {
  if (!Array.isArray(value) || value.length === 0 || value.length > EXIT_CODE_MAX) return false
  return value.every((code) => Number.isInteger(code) && code >= 1 && code <= EXIT_CODE_MAX)
}

export function readNodeLossChoice(job: FieldReader): NodeLossChoice {
  const choice = job.take('on-node-loss') ?? 'rerun'
  const known = NODE_LOSS_CHOICES.find((one) => one === choice)
  if (known) return known
  const message = 'expected `rerun` or `wait`; to end the job as lost instead, set `retry: { node-loss: 0 }`'
  throw malformedJob(['on-node-loss'], message)
}
