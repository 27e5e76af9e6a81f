import type { Basis } from './basis.ts'
import { createController, type Controller } from './controller.ts'
import { createData, type Data } from './data.ts'
import type { Machine } from './machine.ts'
import { connectPeers, type Peers } from './peers.ts'
import type { Stores } from './stores.ts'
import { createWorker, type Worker } from './worker.ts'

export type Parts = Basis & Stores & Machine & Peers & Controller & Worker & Data

/**
 * Builds the parts that refer to each other. It must stay synchronous: no timer or request can then call a part that
 * does not exist yet.
 */
export function assemble(opened: Basis & Stores & Machine): Parts {
  const connected = { ...opened, ...connectPeers(opened) }
  const controller = createController(connected, {
    lending: () => worker.lending,
    hasUnsentResults: () => data.results.hasUnsentBackups || data.savedFiles.status().pendingCount > 0,
  })
  const worker: Worker = createWorker({ ...connected, ...controller }, () => data)
  const data: Data = createData({ ...connected, ...controller, ...worker })
  return { ...connected, ...controller, ...worker, ...data }
}
