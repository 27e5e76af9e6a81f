import { setTimeout as pause } from 'node:timers/promises'
import { asRoostError } from '../../../overlay/index.ts'

/** How long to repeat a request while the leader of a job log changes. */
const LEADER_WAIT_MS_MAX = 60_000
const LEADER_RETRY_MS = 250

const CODES: ReadonlySet<string> = new Set([
  'CONTROLLER_SUPERSEDED',
  'PEER_UNREACHABLE',
  'CONNECTION_LOST',
  'CALL_TIMEOUT',
  'CANCELLED',
])

/** Returns whether an error indicates a replaced, dead or unresponsive leader. */
export function indicatesLeaderChange(thrown: unknown): boolean {
  const { code, certain } = asRoostError(thrown)
  return CODES.has(code) || (code === 'GROUP_UNREACHABLE' && !certain)
}

export interface RepeatOptions {
  readonly signal: AbortSignal
  /** Counted from the first failure, because one try can take much longer. */
  readonly waitMs?: number
  /** The codes that are also worth another try. */
  readonly alsoCodes?: readonly string[]
}

/** Repeats an idempotent request until a controller answers it. `attempt` must look up the controller each time. */
export async function repeatAtNextLeader<Result>(
  attempt: () => Promise<Result>,
  { signal, waitMs = LEADER_WAIT_MS_MAX, alsoCodes = [] }: RepeatOptions,
): Promise<Result> {
  for (let untilMs: number | undefined; ; await pause(LEADER_RETRY_MS, undefined, { signal })) {
    try {
      return await attempt()
    } catch (thrown) {
      untilMs ??= performance.now() + waitMs
      const isRetryable = indicatesLeaderChange(thrown) || alsoCodes.includes(asRoostError(thrown).code)
      if (!isRetryable || signal.aborted || performance.now() > untilMs) throw thrown
    }
  }
}
