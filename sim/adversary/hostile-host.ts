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
import { guestsWire } from '../../overlay/secure-sampling/index.ts'
import { samplingWire } from '../../overlay/sampling/index.ts'
import { questionWire, selectionWire, type Answer, type Question } from '../../overlay/selection/index.ts'
import type { Collusion } from './collusion.ts'
import { SecureSamplingAttack } from './secure-sampling-attack.ts'
import { SamplingAttack } from './sampling-attack.ts'
import { omitting, SelectionAttack } from './selection-attack.ts'

/** Hooks that let a hostile node add to or override the behaviour of one protocol. */
export interface Tampering<Message> {
  /** Returns the message to send instead of the protocol's own, or undefined to drop it. */
  onSend?(to: PeerId, message: Message, env: TamperingEnv<Message>): Message | undefined
  /** Returns true if the message was handled and must not reach the protocol. */
  onReceive?(from: PeerId, message: Message, env: TamperingEnv<Message>): boolean
  /** Runs `PUSH_COUNT` times per cycle. */
  onCycle?(env: TamperingEnv<Message>): void
}

export type TamperingEnv<Message> = Env<Message, unknown, unknown>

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
    const tampering = this.#tamperingFor(wire.id) as Tampering<Message> | undefined
    if (tampering === undefined) return this.#host.mount(wire, protocol, onEvent)
    const tampered = new TamperedProtocol(
      protocol as Protocol<Message, unknown, unknown>,
      tampering,
      this.#collusion.sampling.cycleMs,
    )
    const env = this.#host.mount(wire, tampered, onEvent as (event: unknown) => void)
    return tamperingEnv(env, tampering) as Env<Message, Timer, Event>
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

  #tamperingFor(wireId: string): unknown {
    if (wireId === samplingWire.id) return new SamplingAttack(this.#collusion)
    if (wireId === selectionWire.id) return new SelectionAttack(this.#collusion)
    return wireId === guestsWire.id ? new SecureSamplingAttack(this.#collusion) : undefined
  }
}

/** Wraps a protocol and tampers with its messages. */
class TamperedProtocol<Message> implements Protocol<Message, unknown, unknown> {
  readonly #protocol: Protocol<Message, unknown, unknown>
  readonly #tampering: Tampering<Message>
  readonly #intervalMs: number
  #env: TamperingEnv<Message> | undefined

  constructor(protocol: Protocol<Message, unknown, unknown>, tampering: Tampering<Message>, cycleMs: number) {
    this.#protocol = protocol
    this.#tampering = tampering
    this.#intervalMs = cycleMs / PUSH_COUNT
  }

  start(env: TamperingEnv<Message>): void {
    this.#env = tamperingEnv(env, this.#tampering)
    env.wakeAfter(env.rng.real() * this.#intervalMs, LIE)
    this.#protocol.start(this.#env)
  }

  receive(from: PeerId, message: Message, env: TamperingEnv<Message>): void {
    if (this.#tampering.onReceive?.(from, message, env) !== true) this.#protocol.receive(from, message, this.#env!)
  }

  wake(timer: unknown, env: TamperingEnv<Message>): void {
    if (timer !== LIE) return this.#protocol.wake(timer, this.#env!)
    env.wakeAfter(this.#intervalMs, LIE)
    this.#tampering.onCycle?.(env)
  }
}

function tamperingEnv<Message>(env: TamperingEnv<Message>, tampering: Tampering<Message>): TamperingEnv<Message> {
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
      const sent = tampering.onSend === undefined ? message : tampering.onSend(to, message, env)
      if (sent !== undefined) env.send(to, sent)
    },
  }
}

/** How many times per cycle an attacker initiates an exchange that an honest node initiates once. */
export const PUSH_COUNT = 4
const LIE = { type: 'lie' } as const
