import { availableParallelism, cpus, freemem, loadavg, totalmem } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Nodes } from '../../../overlay/contract/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import type { BackEnd } from '../../execution/index.ts'
import { CONTROLLERS_ASKED_MAX, type JobAgent } from '../../protocol/index.ts'
import { boundedJson, topSchema, type Top, type TopNode } from '../http/index.ts'
import { unreachedNode, type ControllerClient } from '../peers/index.ts'
import type { ApiRequest } from './context.ts'

/** How long nodes have to say how they do: who does not, is told of as such, and asked again for the next look. */
const ASK_TIMEOUT_MS = 1_500
/** Ten thousand units of some 500 bytes. */
const TOP_BYTES_MAX = 8_388_608
/** Who watches at the same time shares one look at the grid. */
const SHARED_MS = 900

export interface TopDependencies {
  readonly self: PeerId
  readonly nodes: Pick<Nodes, 'get'>
  readonly agent: Pick<JobAgent, 'running'>
  readonly launcher: Pick<BackEnd, 'readings' | 'usageOf'>
  readonly controllers: Pick<ControllerClient, 'of' | 'ask' | 'nodeCoverage'>
}

/** How the machines and the units on them do at this moment. */
export class TopSampler {
  readonly #dependencies: TopDependencies
  readonly #processors = new Processors()
  #last: { readonly atMs: number; readonly top: Promise<Top> } | undefined

  constructor(dependencies: TopDependencies) {
    this.#dependencies = dependencies
  }

  /** Of all nodes that answer; a node that is asked by another one tells of itself. */
  look({ caller }: Pick<ApiRequest, 'caller'>): Promise<Top> {
    if (caller.via === 'peer') return this.#own().then((node) => ({ nodes: [node], unreached: [] }))
    const nowMs = performance.now()
    if (this.#last === undefined || nowMs - this.#last.atMs > SHARED_MS) this.#last = { atMs: nowMs, top: this.#ask() }
    return this.#last.top
  }

  /** Again and again, until whoever looks has seen enough. */
  async *follow(everyMs: number, { caller }: ApiRequest, signal: AbortSignal): AsyncGenerator<Top, void, void> {
    while (!signal.aborted) {
      yield await this.look({ caller })
      await sleep(everyMs, undefined, { signal }).catch(() => undefined)
    }
  }

  async #ask(): Promise<Top> {
    const { controllers } = this.#dependencies
    const others = await controllers.of(undefined)
    const asked = others.slice(0, CONTROLLERS_ASKED_MAX)
    const signal = AbortSignal.timeout(ASK_TIMEOUT_MS)
    const call = asked.map(async (node) => {
      const response = await controllers.ask(node, '/top', { signal })
      const { nodes } = topSchema.parse(await boundedJson(response, TOP_BYTES_MAX))
      // Nobody tells of others.
      return nodes.filter(({ id }) => id === node)
    })
    const [own, answers] = await Promise.all([this.#own(), Promise.allSettled(call)])
    const nodes = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []))
    const unreached = answers.flatMap((answer, index) =>
      answer.status === 'rejected' ? [unreachedNode(asked[index]!, answer.reason)] : [],
    )
    const notAsked = others.slice(CONTROLLERS_ASKED_MAX).map((node) => ({ node, reason: 'skipped: too many nodes' }))
    return { nodes: [own, ...nodes], ...controllers.nodeCoverage([...unreached, ...notAsked]) }
  }

  async #own(): Promise<TopNode> {
    const { self, nodes, agent, launcher } = this.#dependencies
    const busyCores = await this.#processors.busy()
    const readings = launcher.readings()
    return {
      id: self,
      name: nodes.get(self)?.name ?? '',
      cores: availableParallelism(),
      busyCores,
      load: loadavg()[0]!,
      memoryBytes: totalmem(),
      freeMemoryBytes: freemem(),
      units: agent.running().map(({ order, startedAtMs, metrics }) => {
        const { unitId, jobId, index, name, owner, cores } = order
        const reading = readings.get(unitId)
        const usage = launcher.usageOf?.(unitId)
        return {
          unitId,
          jobId,
          index,
          name,
          owner,
          cores,
          ...(startedAtMs !== undefined && { startedAtMs }),
          ...(reading && { reading: { ...reading } }),
          ...(usage && { usage: { ...usage } }),
          ...(Object.keys(metrics).length > 0 && { metrics: metrics as TopNode['units'][number]['metrics'] }),
        }
      }),
    }
  }
}

/** How many processors of this machine are busy, whoever keeps them so: since somebody asked before, or for a moment where that was long ago. */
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
