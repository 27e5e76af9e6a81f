import { TICKS_PER_MS } from './clock.ts'

/** The bytes that IP, TCP, Noise and yamux add to a message. */
export const HEADER_BYTES = 80

/** The uplink that every node has. */
export interface UplinkOptions {
  readonly bitsPerSecond: number
  /** A message is dropped if this many bytes are already waiting. */
  readonly bufferBytes: number
}

/** Models each node's uplink as a first-in, first-out queue with tail drop. Downlinks are unlimited. */
export class Uplinks {
  /** Observes each message with the time until its last byte has left, or undefined if it was dropped. */
  onMessage: ((delayMs: number | undefined) => void) | undefined
  readonly #ticksPerByte: number
  readonly #bufferTicks: number
  /** When each node's queue will be empty, by node index. */
  readonly #idleAtTicks: number[] = []

  constructor({ bitsPerSecond, bufferBytes }: UplinkOptions) {
    this.#ticksPerByte = (8 * 1_000 * TICKS_PER_MS) / bitsPerSecond
    this.#bufferTicks = bufferBytes * this.#ticksPerByte
  }

  /** Queues a message. Returns the tick in which its last byte leaves, or undefined if the queue is full. */
  enqueue(index: number, bytes: number, nowTicks: number): number | undefined {
    const startTicks = Math.max(nowTicks, this.#idleAtTicks[index] ?? 0)
    if (startTicks - nowTicks >= this.#bufferTicks) {
      this.onMessage?.(undefined)
      return undefined
    }
    const endTicks = startTicks + Math.ceil((bytes + HEADER_BYTES) * this.#ticksPerByte)
    this.#idleAtTicks[index] = endTicks
    this.onMessage?.((endTicks - nowTicks) / TICKS_PER_MS)
    return endTicks
  }

  /** Empties the queue of a node that has gone down. */
  clear(index: number): void {
    this.#idleAtTicks[index] = 0
  }
}
