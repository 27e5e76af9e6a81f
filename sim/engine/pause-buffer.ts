import type { Kernel } from './kernel.ts'
import type { NodeState } from './node.ts'
import { KIND } from './queue/rows.ts'

/** The number of messages buffered for a paused node. Further messages are dropped. */
const HELD_COUNT_MAX = 10_000

/** Whether a paused node's messages are buffered, as for a stopped process, or lost, as for a sleeping laptop. */
export type PausedNetwork = 'held' | 'lost'

/**
 * The events that became due while a node was paused, in order. Timers are always kept, and fire late when the node
 * resumes.
 */
export class PauseBuffer {
  readonly #kernel: Kernel
  readonly #network: PausedNetwork
  readonly #events: { kind: number; origin: number; channel: number; payload: unknown }[] = []
  #messagesCount = 0

  constructor(kernel: Kernel, network: PausedNetwork) {
    this.#kernel = kernel
    this.#network = network
  }

  add(kind: number, origin: number, channel: number, payload: unknown): void {
    if (kind === KIND.message || kind === KIND.request || kind === KIND.reply) {
      if (this.#network === 'lost' || this.#messagesCount === HELD_COUNT_MAX) {
        this.#kernel.counts.lost++
        return
      }
      this.#messagesCount++
    }
    this.#events.push({ kind, origin, channel, payload })
  }

  /** Requeues all buffered events at the current time. */
  release(node: NodeState): void {
    const { queue, clock } = this.#kernel
    for (const { kind, origin, channel, payload } of this.#events)
      queue.add(clock.nowTicks, kind, node.index, node.incarnation, origin, channel, payload)
  }
}
