import type { MeteredJob, UnitMeters, UnitObserver, UnitReading } from '../../overlay/contract/index.ts'
import type { Attributes, Runtime } from '../../overlay/index.ts'
import type { BackEnd } from '../execution/index.ts'
import { cpuMsOf, fractionOf, type JobAgent, type UnitId, type UnitOrder } from '../protocol/index.ts'
import type { JobApi } from './api/index.ts'

interface Dependencies {
  readonly runtime: Pick<Runtime, 'wallMs'>
  readonly capacity: UnitMeters['capacity']
  readonly agent: Pick<JobAgent, 'running' | 'measured' | 'unit'>
  readonly launcher: Pick<BackEnd, 'readings' | 'usageOf' | 'usageAgeMsOf'>
  readonly show: JobApi['show']
}

/** Offers the measurements of this node's units to other plugins. */
export class LocalUnitMeters implements UnitMeters {
  readonly #dependencies: Dependencies
  readonly #observers = new Set<UnitObserver>()
  /** The agent lists a unit as running until its outputs and its exit are stored. */
  readonly #exited = new WeakSet<UnitOrder>()

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  get capacity(): UnitMeters['capacity'] {
    return this.#dependencies.capacity
  }

  running(): readonly UnitReading[] {
    const { agent, launcher, runtime } = this.#dependencies
    const units = agent.running()
    if (units.length === 0) return []
    const readings = launcher.readings()
    return units.flatMap(({ order, startedAtMs, metrics }) => {
      // A program can publish before its start has been logged.
      const hasStarted = startedAtMs !== undefined || Object.keys(metrics).length > 0
      if (order.reserved || !hasStarted || this.#exited.has(order)) return []
      const { memoryBytes, processesCount } = readings.get(order.unitId) ?? {}
      return {
        ...this.#read(order),
        elapsedMs: startedAtMs === undefined ? 0 : runtime.wallMs - startedAtMs,
        countersAgeMs: launcher.usageAgeMsOf?.(order.unitId) ?? 0,
        ...(processesCount ? { memoryBytes, processesCount } : {}),
      }
    })
  }

  publish(unitId: UnitId, values: Attributes): void {
    this.#dependencies.agent.measured(unitId, values)
    for (const observer of this.#observers) observer.published(unitId, values)
  }

  observe(observer: UnitObserver): () => void {
    this.#observers.add(observer)
    return () => void this.#observers.delete(observer)
  }

  /** Reports the final reading of a unit that has just exited. */
  exited(unitId: UnitId): void {
    const order = this.#dependencies.agent.unit(unitId)?.order
    if (!order) return
    this.#exited.add(order)
    for (const observer of this.#observers) observer.ended(this.#read(order))
  }

  async findJob(text: string, signal: AbortSignal): Promise<MeteredJob> {
    const job = await this.#dependencies.show(text, { caller: { via: 'process' }, signal })
    const nodes = job.array || job.attempt > 1 ? undefined : job.units.flatMap(({ node }) => node ?? [])
    return { id: job.id, name: job.name, hasEnded: job.endedAtMs !== undefined, nodes }
  }

  #read({ unitId, owner, cores, memoryBytes, devices = [] }: UnitOrder): UnitReading {
    const usage = this.#dependencies.launcher.usageOf?.(unitId) ?? {}
    return {
      unitId,
      owner,
      elapsedMs: usage.wallMs ?? 0,
      reservedCores: cores,
      reservedBytes: memoryBytes,
      gpus: devices.map((device) => ({ id: device.id, share: fractionOf(device) })),
      counters: { cpuMs: cpuMsOf(usage), readBytes: usage.readBytes, writtenBytes: usage.writtenBytes },
      countersAgeMs: 0,
      peakMemoryBytes: usage.memoryBytes,
    }
  }
}
