import { Worker } from 'node:worker_threads'
import { errorFromRecord, RoostError } from '../../../overlay/error/index.ts'
import type { PlayOptions, Report } from '../../play.ts'

export interface WorkerTask extends Pick<PlayOptions, 'nodesCount' | 'seed' | 'given'> {
  readonly mode: 'plain' | 'strict' | 'codec'
}

export type WorkerMessage =
  | { readonly type: 'progress'; readonly text: string }
  | { readonly type: 'report'; readonly report: Report }
  | { readonly type: 'error'; readonly error: unknown }

/** The bundle puts all entry points and chunks in one directory. */
const WORKER_PATH = import.meta.url.endsWith('.js') ? './testbed.js' : '../../../testbed/worker.ts'

/** A large young generation saves most of the time spent in garbage collection. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 384, maxOldGenerationSizeMb: 8_192 }

/** Plays the scenario in a thread of its own, because the testbed replaces the global clocks and timers. */
export async function playInWorker({ nodesCount, seed, given, codecMode, progress }: PlayOptions): Promise<Report> {
  const startedMs = performance.now()
  const task: WorkerTask = { nodesCount, seed, given, mode: typeof codecMode === 'string' ? codecMode : 'codec' }
  const options = { workerData: task, resourceLimits: RESOURCE_LIMITS, execArgv: [] }
  const worker = new Worker(new URL(WORKER_PATH, import.meta.url), options)
  const { promise, resolve, reject } = Promise.withResolvers<Report>()
  worker.on('message', (message: WorkerMessage) => {
    if (message.type === 'progress') progress(message.text)
    else if (message.type === 'report') resolve(message.report)
    else reject(errorFromRecord(message.error))
  })
  worker.on('error', reject)
  worker.on('exit', () => reject(new RoostError('INTERNAL', 'the simulation ended without a result')))
  const report = await promise.finally(() => worker.terminate())
  return { ...report, wallMs: Math.round(performance.now() - startedMs) }
}
