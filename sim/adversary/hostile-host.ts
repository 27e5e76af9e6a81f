import type {
  CallEnv,
  CallWire,
  Env,
  PeerId,
  Protocol,
  ProtocolHost,
  Service,
  Runtime,
  Wire,
} from '../../overlay/env/index.ts'
import { secureSamplingWire } from '../../overlay/secure-sampling/index.ts'
import { samplingWire } from '../../overlay/sampling/index.ts'
import { questionWire, selectionWire, type Answer, type Question } from '../../overlay/selection/index.ts'
import type { Collusion } from './collusion.ts'
import { GuestsLies } from './secure-sampling-attack.ts'
import { SamplingLies } from './sampling-attack.ts'
import { omitting, SelectionLies } from './selection-attack.ts'

/** Hooks that let a hostile node add to or override the behaviour of one protocol. */
export interface Lies<Message> {
  /** Returns the message to send instead of the protocol's own, or undefined to drop it. */
  onSend?(to: PeerId, message: Message, env: LiesEnv<Message>): Message | undefined
  /** Returns true if the message was handled and must not reach the protocol. */
  onReceive?(from: PeerId, message: Message, env: LiesEnv<Message>): boolean
  /** Runs `PUSH_COUNT` times per cycle. */
  onCycle?(env: LiesEnv<Message>): void
}

export type LiesEnv<Message> = Env<Message, unknown, unknown>

/**
 * Runs the ordinary protocols on a hostile node, but tampers with its messages in peer sampling, secure peer sampling
 * and selection. Membership is left alone, because a node that breaks its rules is soon declared dead. All messages are
 * well formed and correctly signed; the protocols' own tests show that anything else is rejected.
 */
export class HostileHost implements ProtocolHost {
  readonly #host: ProtocolHost
  readonly #collusion: Collusion

  constructor(host: ProtocolHost, collusion: Collusion) {
    this.#host = host
    this.#collusion = collusion
  }

  get self(): PeerId {
    return this.#host.self
  }

  get runtime(): Runtime {
    return this.#host.runtime
  }

  mount<Message, Timer, Event>(
    wire: Wire<Message>,
    protocol: Protocol<Message, Timer, Event>,
    onEvent: (event: Event) => void,
  ): Env<Message, Timer, Event> {
    const lies = this.#liesFor(wire.id) as Lies<Message> | undefined
    if (lies === undefined) return this.#host.mount(wire, protocol, onEvent)
    const liar = new Liar(protocol as Protocol<Message, unknown, unknown>, lies, this.#collusion.sampling.cycleMs)
    const env = this.#host.mount(wire, liar, onEvent as (event: unknown) => void)
    return lyingEnv(env, lies) as Env<Message, Timer, Event>
  }

  serve<Request, Reply>(wire: CallWire<Request, Reply>, service: Service<Request, Reply>): CallEnv<Request, Reply> {
    if (wire.id !== questionWire.id) return this.#host.serve(wire, service)
    const lying = omitting(
      service as Service<unknown, unknown> as Service<Question, Answer>,
      this.#collusion,
      this.runtime,
    )
    return this.#host.serve(wire, lying as Service<unknown, unknown> as Service<Request, Reply>)
  }

  #liesFor(wireId: string): unknown {
    if (wireId === samplingWire.id) return new SamplingLies(this.#collusion)
    if (wireId === selectionWire.id) return new SelectionLies(this.#collusion)
    return wireId === secureSamplingWire.id ? new GuestsLies(this.#collusion) : undefined
  }
}

/** Wraps a protocol and tampers with its messages. */
class Liar<Message> implements Protocol<Message, unknown, unknown> {
  readonly #protocol: Protocol<Message, unknown, unknown>
  readonly #lies: Lies<Message>
  readonly #intervalMs: number
  #env: LiesEnv<Message> | undefined

  constructor(protocol: Protocol<Message, unknown, unknown>, lies: Lies<Message>, cycleMs: number) {
    this.#protocol = protocol
    this.#lies = lies
    this.#intervalMs = cycleMs / PUSH_COUNT
  }

  start(env: LiesEnv<Message>): void {
    this.#env = lyingEnv(env, this.#lies)
    env.wakeAfter(env.rng.real() * this.#intervalMs, LIE)
    this.#protocol.start(this.#env)
  }

  receive(from: PeerId, message: Message, env: LiesEnv<Message>): void {
    if (this.#lies.onReceive?.(from, message, env) !== true) this.#protocol.receive(from, message, this.#env!)
  }

  wake(timer: unknown, env: LiesEnv<Message>): void {
    if (timer !== LIE) return this.#protocol.wake(timer, this.#env!)
    env.wakeAfter(this.#intervalMs, LIE)
    this.#lies.onCycle?.(env)
  }
}

function lyingEnv<Message>(env: LiesEnv<Message>, lies: Lies<Message>): LiesEnv<Message> {
  return {
    get self() {
      return env.self
    },
    get nowMs() {
      return env.nowMs
    },
    get wallMs() {
      return env.wallMs
    },
    rng: env.rng,
    crypto: env.crypto,
    wakeAfter: (delayMs, timer) => env.wakeAfter(delayMs, timer),
    emit: (event) => env.emit(event),
    send: (to, message) => {
      const sent = lies.onSend === undefined ? message : lies.onSend(to, message, env)
      if (sent !== undefined) env.send(to, sent)
    },
  }
}

/** How many times per cycle an attacker initiates an exchange that an honest node initiates once. */
export const PUSH_COUNT = 4
const LIE = { type: 'lie' } as const
