import { setTimeout as sleep } from 'node:timers/promises'
import type { Fetch } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { Status } from '../api/index.ts'
import { describeProcess, isSameProcess, type ProcessIdentity } from './process-identity.ts'

/** How long to wait for a daemon to exit. It does not wait for its units, which keep running. */
const STOP_MS_MAX = 30_000

const POLL_MS = 20

interface StopReport {
  readonly unavailable: readonly string[]
  readonly stopWarnings: readonly string[]
}

/** Stops a daemon through `/shutdown` or `/leave`. Resolves with its last status once the process has exited. */
export async function stopDaemon(
  fetch: Fetch,
  route: '/shutdown' | '/shutdown?handOver=true' | '/leave',
): Promise<Status & StopReport> {
  const status = (await (await fetch('/status')).json()) as Status
  const identity = describeProcess(status.pid)
  const response = await fetch(route, { method: 'POST' })
  const { unavailable = [], stopWarnings = [] } = (await response.json()) as Partial<StopReport>
  if (identity) await waitUntilGone(identity)
  return { ...status, unavailable, stopWarnings }
}

/** Waits for a process to exit. Rejects with `TIMEOUT` after 30 s. */
export async function waitUntilGone(identity: ProcessIdentity): Promise<void> {
  const deadlineMs = performance.now() + STOP_MS_MAX
  while (isSameProcess(identity)) {
    if (performance.now() > deadlineMs)
      throw new RoostError(
        'TIMEOUT',
        `the daemon (process ${identity.pid}) is still running after ${STOP_MS_MAX / 1000} s`,
        {
          certain: false,
          hint: `check its log; \`kill -9 ${identity.pid}\` stops it without losing acknowledged data`,
        },
      )
    await sleep(POLL_MS)
  }
}
