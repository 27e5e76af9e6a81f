import type { Log } from '../../../overlay/contract/index.ts'
import type { Env, PeerId, Protocol, Runtime } from '../../../overlay/index.ts'
import type { Counters } from '../base/index.ts'
import { assert } from './assert.ts'
import { after } from './timers.ts'

/**
 * Runs one protocol instance in the daemon. Handlers run one at a time, and their events are delivered after they
 * return. Exceptions are logged and counted. No protocol code runs after the runner has stopped.
 */

/** The maximum number of pending timers. A protocol needs a few per known peer, so exceeding it indicates a leak. */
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
      tasks: runtime.tasks,
      get nowMs() {
        return runtime.nowMs
      },
      get wallMs() {
        return runtime.wallMs
      },
      send(to, message) {
        assert(to !== runtime.self, 'a protocol must not send messages to its own node')
        ifRunning(() => send(to, message))
      },
      wakeAfter: (delayMs, timer) => ifRunning(() => this.#wakeAfter(delayMs, timer)),
      emit: (event) => ifRunning(() => this.#emit(event)),
    }
  }

  /** Starts the protocol and passes on any exception. */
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
    assert(this.#timers.size < TIMERS_COUNT_MAX, `${this.#wireId} has too many pending timers`)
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
    // The host may call protocol methods outside any handler. In that case, deliver the event after that call returns.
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
      this.#log.error({ err: thrown, protocol: this.#wireId }, 'protocol handler failed')
    }
  }
}
