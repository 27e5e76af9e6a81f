import { availableParallelism, cpus, freemem, loadavg, totalmem } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Nodes } from '../../../overlay/contract/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import type { BackEnd, GpuMonitor } from '../../execution/index.ts'
import type { JobAgent } from '../../protocol/index.ts'
import { boundedJson, topSchema, type Top, type TopNode } from '../http/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import type { ApiRequest } from './context.ts'
import { unitInterruptionOf } from './interruptions.ts'

/**
 * Timeout for a node's reply. A node that misses it is listed as unreached and is queried again for the next sample.
 */
const ASK_TIMEOUT_MS = 1_500
/** Size limit for a node's reply. Allows 10,000 units of about 500 bytes. */
const TOP_BYTES_MAX = 8_388_608
/** How long a sample is reused, so that concurrent viewers share it. */
const SHARED_MS = 900

export interface TopDependencies {
  readonly self: PeerId
  readonly isClient?: boolean | undefined
  readonly nodes: Pick<Nodes, 'get'>
  readonly gpus?: GpuMonitor | undefined
  readonly agent: Pick<JobAgent, 'running'>
  readonly launcher: Pick<BackEnd, 'readings' | 'usageOf' | 'isFrozen' | 'isSuspended'>
  readonly controllers: Pick<ControllerClient, 'everyNode' | 'askEach' | 'nodeCoverage'>
}

/** Samples the current resource use of nodes and their units, for `roost top`. */
export class TopSampler {
  readonly #dependencies: TopDependencies
  readonly #processors = new Processors()
  #isAsking = false
  #last: { readonly atMs: number; readonly top: Promise<Top> } | undefined

  constructor(dependencies: TopDependencies) {
    this.#dependencies = dependencies
  }

  /** Returns a sample of all responding nodes, or of `only` one. A peer gets only this node. */
  look({ caller }: Pick<ApiRequest, 'caller'>, only?: PeerId): Promise<Top> {
    if (caller.via === 'peer' || only === this.#dependencies.self)
      return this.#own().then((node) => ({ nodes: [node], unreached: [] }))
    if (only !== undefined) return this.#askNodes([only])
    const nowMs = performance.now()
    if (this.#last === undefined || (!this.#isAsking && nowMs - this.#last.atMs > SHARED_MS)) {
      this.#isAsking = true
      this.#last = { atMs: nowMs, top: this.#ask().finally(() => (this.#isAsking = false)) }
    }
    return this.#last.top
  }

  /** Yields samples, `everyMs` apart, until the signal aborts. */
  async *follow(everyMs: number, { caller }: ApiRequest, signal: AbortSignal): AsyncGenerator<Top, void, void> {
    while (!signal.aborted) {
      yield await this.look({ caller })
      await sleep(everyMs, undefined, { signal }).catch(() => undefined)
    }
  }

  async #ask(): Promise<Top> {
    const { controllers } = this.#dependencies
    const others = await controllers.everyNode()
    const [own, { nodes, unreached }] = await Promise.all([this.#own(), this.#askNodes(others)])
    return { nodes: this.#dependencies.isClient ? nodes : [own, ...nodes], ...controllers.nodeCoverage(unreached) }
  }

  async #askNodes(nodes: readonly PeerId[]): Promise<Top> {
    // A node may report only on itself.
    const read = async (response: Response, node: PeerId): Promise<TopNode[]> =>
      topSchema.parse(await boundedJson(response, TOP_BYTES_MAX)).nodes.filter(({ id }) => id === node)
    const { values, unreached } = await this.#dependencies.controllers.askEach(nodes, '/top', read, {
      timeoutMs: ASK_TIMEOUT_MS,
    })
    return { nodes: values.flat(), unreached }
  }

  async #gpus(): Promise<NonNullable<TopNode['gpus']>> {
    const { gpus } = this.#dependencies
    if (!gpus) return []
    // A slow driver must not make this node miss the caller's timeout.
    await Promise.race([gpus.refresh(), sleep(ASK_TIMEOUT_MS / 2, undefined, { ref: false })])
    return gpus.list().map(({ id, model, memoryBytes, isBusy }) => {
      const { usedBytes, utilizationPercent } = gpus.loadOf(id) ?? {}
      return { id, model, memoryBytes, isBusy, usedBytes, utilizationPercent }
    })
  }

  async #own(): Promise<TopNode> {
    const { self, nodes, agent, launcher } = this.#dependencies
    const [busyCores, gpus] = await Promise.all([this.#processors.busy(), this.#gpus()])
    const readings = launcher.readings()
    return {
      id: self,
      name: nodes.get(self)?.name ?? '',
      cores: availableParallelism(),
      busyCores,
      load: loadavg()[0]!,
      memoryBytes: totalmem(),
      freeMemoryBytes: freemem(),
      ...(gpus.length > 0 && { gpus }),
      units: agent.running().map(({ order, startedAtMs, metrics }) => {
        const { unitId, jobId, index, name, owner, cores, devices = [] } = order
        const reading = readings.get(unitId)
        const usage = launcher.usageOf?.(unitId)
        const interruption = unitInterruptionOf(unitId, launcher, nodes.get(self)?.attributes)
        return {
          unitId,
          jobId,
          index,
          name,
          owner,
          cores,
          memoryBytes: order.memoryBytes,
          ...(devices.length > 0 && { gpus: devices.map(({ id, sharedBytes }) => ({ id, sharedBytes })) }),
          ...(startedAtMs !== undefined && { startedAtMs }),
          ...(interruption && { interruption }),
          ...(reading && { reading: { ...reading } }),
          ...(usage && { usage: { ...usage } }),
          ...(Object.keys(metrics).length > 0 && { metrics: metrics as TopNode['units'][number]['metrics'] }),
        }
      }),
    }
  }
}

/**
 * Measures the number of busy CPUs on this machine, counting all processes. Averages over the time since the previous
 * call, or over a short new interval if that call was too long ago.
 */
class Processors {
  #before = { ...readTimes(), atMs: -Infinity }

  async busy(): Promise<number> {
    if (performance.now() - this.#before.atMs > PAST_MS_MAX) {
      this.#before = { ...readTimes(), atMs: performance.now() }
      await sleep(MOMENT_MS)
    }
    const now = { ...readTimes(), atMs: performance.now() }
    const passedMs = now.allMs - this.#before.allMs
    if (passedMs <= 0) return 0
    const busy = (cpus().length * (now.busyMs - this.#before.busyMs)) / passedMs
    this.#before = now
    return Math.max(0, busy)
  }
}

const PAST_MS_MAX = 10_000
const MOMENT_MS = 200

function readTimes(): { readonly busyMs: number; readonly allMs: number } {
  let [busyMs, allMs] = [0, 0]
  for (const { times } of cpus()) {
    const sumMs = times.user + times.nice + times.sys + times.irq + times.idle
    busyMs += sumMs - times.idle
    allMs += sumMs
  }
  return { busyMs, allMs }
}
