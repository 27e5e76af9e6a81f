import type { JobNodes } from '../../jobs/index.ts'
import { mean, quantile } from '../../metrics/index.ts'
import type { Section } from '../scenario.ts'

/** A start this soon after its estimate is on time, because placement takes a few round trips. */
const ON_TIME_MS = 2_000

/** Compares the first start estimate of each waiting job with its real start. It sends no messages. */
export class EstimateErrors {
  readonly #nodes: JobNodes
  /** The virtual time of each job's first estimate and the wait that it predicted, by idempotency key. */
  readonly #first = new Map<string, { readonly madeMs: number; readonly waitMs: number } | undefined>()

  constructor(nodes: JobNodes) {
    this.#nodes = nodes
  }

  /** Reads the estimates of the jobs that have had none so far. */
  sample(nowMs: number): void {
    for (const [node, agent] of this.#nodes.services)
      for (const view of agent.views()) {
        const key = view.state === 'queued' && view.attempt === 0 ? this.#nodes.keys.get(view.id) : undefined
        if (key === undefined || this.#first.get(key)) continue
        const atMs = agent.estimate(view)?.atMs
        this.#first.set(
          key,
          atMs === undefined ? undefined : { madeMs: nowMs, waitMs: Math.max(0, atMs - this.#nodes.wallMsAt(node)) },
        )
      }
  }

  /** Returns the errors, or undefined if no job had an estimate. */
  section(): Section | undefined {
    const startedMs = new Map<string | undefined, number>()
    for (const { started } of this.#nodes.machines.values())
      for (const { order, beganMs } of started) {
        const key = this.#nodes.keys.get(order.jobId)
        startedMs.set(key, Math.min(beganMs, startedMs.get(key) ?? Infinity))
      }
    const waits = [...this.#first].flatMap(([key, first]) => {
      const startMs = startedMs.get(key)
      return first && startMs !== undefined ? { expectedMs: first.waitMs, realMs: startMs - first.madeMs } : []
    })
    if (waits.length === 0) return undefined
    const errors = waits.map(({ expectedMs, realMs }) => Math.abs(expectedMs - realMs))
    return {
      jobs: this.#first.size,
      estimatedShare: waits.length / this.#first.size,
      medianWaitMs: quantile(
        waits.map(({ realMs }) => realMs),
        0.5,
      ),
      medianErrorMs: quantile(errors, 0.5),
      p90ErrorMs: quantile(errors, 0.9),
      onTimeShare: mean(waits.map(({ expectedMs, realMs }) => Number(realMs <= expectedMs + ON_TIME_MS))),
    }
  }
}
