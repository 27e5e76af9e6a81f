import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Fetch } from '../../overlay/contract/index.ts'
import { socketFetch } from '../../node/client/index.ts'
import { SOCKET_NAME } from '../../node/data/index.ts'
import { startGrid, stopGrid, type DevDaemon } from '../../node/dev/index.ts'
import { ENTRY } from '../../test/support/entry.ts'

/** A grid of real daemons on loopback, as benches see it. */
export interface BenchGrid {
  readonly dir: string
  readonly daemons: readonly DevDaemon[]
  /** HTTP to a daemon over its socket. */
  fetchOf(daemon: DevDaemon): Fetch
}

const never = new AbortController().signal

/** Starts a grid, waits until every daemon knows every other, runs the bench, and ends the grid whatever happens. `settings`: as in a configuration file. */
export async function withGrid(
  count: number,
  run: (grid: BenchGrid) => Promise<void>,
  settings: Readonly<Record<string, unknown>> = {},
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
    const { daemons } = await startGrid(dir, count, tools)
    // Daemons outlive who began them, and would spoil what is measured next.
    const told = Promise.withResolvers<never>()
    const onSignal = (signal: string): void => told.reject(new Error(`ended by ${signal}`))
    process.on('SIGINT', onSignal).on('SIGTERM', onSignal)
    try {
      const fetchOf = (daemon: DevDaemon): Fetch =>
        socketFetch(join(daemon.dataDir, SOCKET_NAME), { signal: never, unreachableHint: '' })
      const gathered = Promise.all(daemons.map((daemon) => allAlive(fetchOf(daemon), count)))
      await Promise.race([gathered.then(() => run({ dir, daemons, fetchOf })), told.promise])
    } finally {
      // Not before: `timeout` says it twice.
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

/** All that a daemon has on `/metrics`, by name; what has labels is left out. */
export async function metricsOf(fetch: Fetch): Promise<ReadonlyMap<string, number>> {
  const lines = (await (await fetch('/metrics')).text()).split('\n').map((line) => /^(\w+) (\S+)$/.exec(line))
  return new Map(lines.flatMap((found) => (found === null ? [] : [[found[1]!, Number(found[2])]])))
}
