import assert from 'node:assert/strict'
import type { Log } from '../../../overlay/contract/index.ts'
import type { Env, PeerId, Protocol, Runtime } from '../../../overlay/index.ts'
import type { Counters } from '../base/index.ts'
import { after } from './timers.ts'

/**
 * Where a protocol sits in the daemon: its handlers run one at a time, what they emit is told to the host after each has
 * returned, and one that throws is logged and counted. Once it has been left, nothing of the protocol runs again.
 */

/** Timers that a protocol may have open. More is a leak of ours, not load: a protocol keeps a handful for each peer it knows. */
const TIMERS_COUNT_MAX = 100_000

export interface ProtocolRunnerDependencies<Message> {
  readonly runtime: Runtime
  readonly log: Log
  readonly counters: Counters
  readonly send: (to: PeerId, message: Message) => void
}

export class ProtocolRunner<Message, Timer, Event> {
  readonly env: Env<Message, Timer, Event>
  readonly #protocol: Protocol<Message, Timer, Event>
  readonly #onEvent: (event: Event) => void
  readonly #wireId: string
  readonly #log: Log
  readonly #counters: Counters
  readonly #timers = new Set<() => void>()
  readonly #events: Event[] = []
  #isStopped = false
  #isHandling = false
  #isNotifying = false

  constructor(
    wireId: string,
    protocol: Protocol<Message, Timer, Event>,
    onEvent: (event: Event) => void,
    { runtime, log, counters, send }: ProtocolRunnerDependencies<Message>,
  ) {
    this.#wireId = wireId
    this.#protocol = protocol
    this.#onEvent = onEvent
    this.#log = log
    this.#counters = counters
    const ifRunning = (run: () => void): void => {
      if (!this.#isStopped) run()
    }
    this.env = {
      self: runtime.self,
      rng: runtime.rng,
      crypto: runtime.crypto,
      get nowMs() {
        return runtime.nowMs
      },
      get wallMs() {
        return runtime.wallMs
      },
      send(to, message) {
        assert(to !== runtime.self, 'a protocol sends nothing to itself')
        ifRunning(() => send(to, message))
      },
      wakeAfter: (delayMs, timer) => ifRunning(() => this.#wakeAfter(delayMs, timer)),
      emit: (event) => ifRunning(() => this.#emit(event)),
    }
  }

  /** Throws what the protocol's `start` throws. */
  start(): void {
    this.#isHandling = true
    try {
      this.#protocol.start(this.env)
    } finally {
      this.#isHandling = false
    }
    this.#notify()
  }

  receive(from: PeerId, message: Message): void {
    this.#handle(() => this.#protocol.receive(from, message, this.env))
  }

  stop(): void {
    this.#isStopped = true
    for (const cancel of this.#timers) cancel()
    this.#timers.clear()
    this.#events.length = 0
  }

  #wakeAfter(delayMs: number, timer: Timer): void {
    assert(this.#timers.size < TIMERS_COUNT_MAX, `${this.#wireId} has too many timers open`)
    const cancel = after(delayMs, () => {
      this.#timers.delete(cancel)
      this.#handle(() => this.#protocol.wake(timer, this.env))
    })
    this.#timers.add(cancel)
  }

  #handle(run: () => void): void {
    if (this.#isStopped) return
    this.#isHandling = true
    this.#guard(run)
    this.#isHandling = false
    this.#notify()
  }

  #emit(event: Event): void {
    this.#events.push(event)
    // The host may call a protocol's own methods, outside of any handler: then the event follows once that has returned.
    if (!this.#isHandling && !this.#isNotifying && this.#events.length === 1) queueMicrotask(() => this.#notify())
  }

  #notify(): void {
    if (this.#isNotifying) return
    this.#isNotifying = true
    while (this.#events.length > 0) {
      const event = this.#events.shift()!
      this.#guard(() => this.#onEvent(event))
    }
    this.#isNotifying = false
  }

  #guard(run: () => void): void {
    try {
      run()
    } catch (thrown) {
      this.#counters.add('grid_handler_errors')
      this.#log.error({ err: thrown, protocol: this.#wireId }, 'a handler failed')
    }
  }
}
