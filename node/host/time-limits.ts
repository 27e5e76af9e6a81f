import { resolvesWithin } from '../../lib/common/index.ts'
import type { Host, Plugin, RunningPlugin } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'

/** How long a plugin may take to start before an idle daemon continues without it. */
const START_MS = 30_000
/** A daemon whose event loop is this busy is slow, not stuck, so it waits again, up to `BUSY_START_MS_MAX`. */
const BUSY_SHARE = 0.2
const BUSY_START_MS_MAX = 600_000
const STOP_MS = 10_000

/** Starts a plugin with a timeout. If it finishes starting after the timeout, it is stopped again. */
export async function startWithin(plugin: Plugin, host: Host): Promise<RunningPlugin> {
  const starting = Promise.resolve().then(() => plugin.start(host))
  for (let waitedMs = START_MS; ; waitedMs += START_MS) {
    const before = performance.eventLoopUtilization()
    if (await resolvesWithin(starting, START_MS)) return starting
    if (waitedMs < BUSY_START_MS_MAX && performance.eventLoopUtilization(before).utilization >= BUSY_SHARE) continue
    starting.then((late) => late.stop()).catch(() => {})
    throw new RoostError('TIMEOUT', `${plugin.name} did not start within ${waitedMs / 1000} s`)
  }
}

export async function stopWithin({ name }: Pick<Plugin, 'name'>, running: RunningPlugin): Promise<void> {
  if (!(await resolvesWithin(running.stop(), STOP_MS)))
    throw new RoostError('TIMEOUT', `${name} did not stop within ${STOP_MS / 1000} s`)
}
