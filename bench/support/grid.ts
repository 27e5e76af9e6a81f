import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Fetch } from '../../overlay/contract/index.ts'
import { socketFetch } from '../../node/client/index.ts'
import { SOCKET_NAME } from '../../node/data/index.ts'
import { startGrid, stopGrid, type DevDaemon } from '../../node/dev/index.ts'
import { ENTRY } from '../../test/support/entry.ts'

/** A grid of real daemons on loopback, for benchmarks. */
export interface BenchGrid {
  readonly dir: string
  readonly daemons: readonly DevDaemon[]
  /** Returns an HTTP client for a daemon's Unix socket. */
  fetchOf(daemon: DevDaemon): Fetch
}

const never = new AbortController().signal

/**
 * Starts a grid, waits until all daemons know each other, calls `run`, and always stops the grid afterwards. `settings`
 * has the same form as the configuration file.
 */
export async function withGrid(
  count: number,
  run: (grid: BenchGrid) => Promise<void>,
  settings: Readonly<Record<string, unknown>> = {},
  membersCount = 1,
): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'roost-bench-'))
  const tools = {
    entry: ENTRY,
    env: process.env,
    settings,
    signal: never,
    progress: (text: string) => process.stderr.write(`  ${text}\n`),
  }
  try {
    const { daemons } = await startGrid(dir, count, tools, membersCount)
    // Clean up on signals too. The daemons are detached and would otherwise distort later measurements.
    const interrupted = Promise.withResolvers<never>()
    const onSignal = (signal: string): void => interrupted.reject(new Error(`interrupted by ${signal}`))
    process.on('SIGINT', onSignal).on('SIGTERM', onSignal)
    try {
      const fetchOf = (daemon: DevDaemon): Fetch =>
        socketFetch(join(daemon.dataDir, SOCKET_NAME), { signal: never, unreachableHint: '' })
      const gathered = Promise.all(daemons.map((daemon) => allAlive(fetchOf(daemon), count)))
      await Promise.race([gathered.then(() => run({ dir, daemons, fetchOf })), interrupted.promise])
    } finally {
      // Keep the handlers until the grid has stopped, because `timeout` sends its signal twice.
      await stopGrid(dir, tools).finally(() => process.off('SIGINT', onSignal).off('SIGTERM', onSignal))
    }
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}

async function allAlive(fetch: Fetch, count: number): Promise<void> {
  for (;;) {
    const { nodes } = (await (await fetch('/status')).json()) as { nodes: { alive: number } }
    if (nodes.alive === count) return
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
}

/** Returns a daemon's unlabelled metrics by name. */
export async function metricsOf(fetch: Fetch): Promise<ReadonlyMap<string, number>> {
  const lines = (await (await fetch('/metrics')).text()).split('\n').map((line) => /^(\w+) (\S+)$/.exec(line))
  return new Map(lines.flatMap((found) => (found === null ? [] : [[found[1]!, Number(found[2])]])))
}
