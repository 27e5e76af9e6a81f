import type { Env, PeerId, Protocol } from './env.ts'

/**
 * One state machine that speaks for many nodes of one process, as a simulation has them. Each node is a place there, a small number
 * from 0, and what two of them say to each other is a few whole numbers: for a message nothing is made, looked up by name or cleared
 * away. It is the machine that a daemon runs for itself alone, with one place taken; a protocol that is never run by the hundred
 * thousand does without.
 */
export interface Crowd<Message, Timer, Event> {
  /** The types of its messages: the first word of each says which of them it is. */
  readonly types: readonly string[]
  /** No message has more words. */
  readonly wordCountMax: number
  /**
   * What it knows of its nodes. Beside that of each a host has four words of its own, from `hostWordsAt`, as many as a source of chance
   * takes: who needs the one needs the other, and memory comes in lines.
   */
  readonly words: Int32Array
  hostWordsAt(place: number): number
  /** As `receive` and `wake` of a protocol. The message stands in `words` from `at`, and is good until this returns. */
  receiveAt(place: number, words: Int32Array, at: number, env: CrowdEnv<Timer, Event>): void
  wakeAt(place: number, timer: Timer, env: CrowdEnv<Timer, Event>): void
  /**
   * Reads what the next events at the first `count` of these places will need, and does nothing. Memory is slow to come and can be asked for many things at once:
   * a host that knows what happens next asks ahead. What it returns means nothing.
   */
  foresee(places: Int32Array, count: number): number
  peerAt(place: number): PeerId
  /** The message as it crosses a network, for who is not of the crowd. */
  messageOf(words: Int32Array, at: number): Message
}

/** A protocol of one node that may be driven through its crowd instead, by a host that knows how. */
export interface CrowdMember<Message, Timer, Event> extends Protocol<Message, Timer, Event> {
  readonly crowd: Crowd<Message, Timer, Event> | undefined
  readonly place: number
}

/** The world of the node at hand. It is good until the handler returns. */
export interface CrowdEnv<Timer, Event> extends Pick<Env<never, Timer, Event>, 'nowMs' | 'rng' | 'wakeAfter' | 'emit'> {
  /** Whether the host listens: what nobody hears need not be emitted. */
  readonly isHeard: boolean
  /** `send` to a place: `count` words, which are copied. */
  tell(place: number, words: Int32Array, count: number): void
}
