import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Host } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { LocalHistory } from '../history/index.ts'
import { gridNodes, type MonitorPart } from '../shared/index.ts'
import type { Coordinator } from './coordinator/index.ts'
import type { LocalTables } from './local-tables.ts'
import { sqlRoutes } from './routes.ts'
import { scanWire } from './wire.ts'

/** How often expired rows are deleted from a node at which nothing new is published. */
const SWEEP_MS = 3_600_000

/** Serves SQL over the grid. The implementation is loaded by the first query. */
export function startSql(host: Host, history: LocalHistory): MonitorPart {
  const path = join(host.dataDir, 'sql', 'published.sqlite')
  const stopping = new AbortController()
  let tables: Promise<LocalTables> | undefined
  let coordinator: Promise<Coordinator> | undefined
  const local = (): Promise<LocalTables> =>
    (tables ??= import('./local-tables.ts').then((module) => module.openLocalTables(host, history, path)))
  const env = host.serve(scanWire, { answer: async (from, request) => (await local()).server.answer(from, request) })
  const sweep = async (): Promise<void> => (existsSync(path) ? (await local()).published.sweep() : undefined)
  const timer = setInterval(
    () => sweep().catch((error: unknown) => host.log.warn({ error }, 'failed to delete expired rows')),
    SWEEP_MS,
  ).unref()
  return {
    ...sqlRoutes({
      stopping: stopping.signal,
      coordinator: () =>
        (coordinator ??= Promise.all([import('./coordinator/index.ts'), local()]).then(
          ([module, { builtIn }]) =>
            new module.Coordinator({ env, builtIn, nodes: () => gridNodes(host), fanOut: host.grid.fanOut }),
        )),
      async published() {
        if (!host.isClient) return (await local()).published
        throw new RoostError('CONFLICT', 'this machine is a client, so it stores no rows', {
          hint: 'publish on a node, or from a job',
        })
      },
    }),
    async stop() {
      stopping.abort()
      clearInterval(timer)
      const opened = await tables
      opened?.server.stop()
      opened?.published.close()
    },
  }
}
