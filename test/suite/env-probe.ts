import type { CallWire, Env, PeerId, Protocol, ProtocolHost, Wire } from '../../overlay/env/index.ts'
import { shape } from '../../overlay/env/index.ts'
import type { EnvHarness, RunningNode } from './env.ts'

/** A protocol that records its messages, timers and events, and runs callbacks supplied by the test. */
export class Probe implements Protocol<Note, number, string> {
  readonly received: { readonly from: PeerId; readonly note: Note; readonly atMs: number }[] = []
  readonly woken: { readonly timer: number; readonly atMs: number }[] = []
  readonly events: string[] = []
  startedCount = 0
  /** Number of times that a handler started while another was still running. */
  reenteredCount = 0
  onReceive: ((note: Note, from: PeerId, env: NoteEnv) => void) | undefined
  onWake: ((timer: number, env: NoteEnv) => void) | undefined
  onEvent: ((event: string) => void) | undefined
  #env: NoteEnv | undefined
  #inHandler = false

  get env(): NoteEnv {
    return this.#env!
  }

  start(env: NoteEnv): void {
    this.#env = env
    this.startedCount++
  }

  receive(from: PeerId, note: Note, env: NoteEnv): void {
    this.#handle(() => {
      this.received.push({ from, note, atMs: env.nowMs })
      this.onReceive?.(note, from, env)
    })
  }

  wake(timer: number, env: NoteEnv): void {
    this.#handle(() => {
      this.woken.push({ timer, atMs: env.nowMs })
      this.onWake?.(timer, env)
    })
  }

  /** Whether a handler is currently running. */
  get busy(): boolean {
    return this.#inHandler
  }

  get texts(): string[] {
    return this.received.map((entry) => entry.note.text)
  }

  #handle(run: () => void): void {
    if (this.#inHandler) this.reenteredCount++
    this.#inHandler = true
    run()
    this.#inHandler = false
  }
}

export interface Note {
  readonly text: string
  readonly count?: number
}
export type NoteEnv = Env<Note, number, string>

export const NOTE_BYTES_MAX = 4_096
const noteShape = shape.record({ text: shape.text(NOTE_BYTES_MAX), count: shape.optional(shape.integer()) })

export const noteWire: Wire<Note> = {
  id: '/roost/test-note/1',
  messageBytesMax: NOTE_BYTES_MAX,
  parse: (value) => noteShape(value, 'note'),
}

/** The probe's wire format without validation, for peers that misbehave. */
export const uncheckedWire: Wire<unknown> = { ...noteWire, messageBytesMax: 1_048_576, parse: (value) => value }

/** Adds a node that runs a `Probe`. */
export async function addProbe(harness: EnvHarness, also?: (node: ProtocolHost) => void): Promise<RunningProbe> {
  const probe = new Probe()
  const node = await harness.addNode((mounting) => {
    mounting.mount(noteWire, probe, (event) => {
      probe.events.push(event)
      probe.onEvent?.(event)
    })
    also?.(mounting)
  })
  return { node, probe, id: node.id }
}

export interface RunningProbe {
  readonly node: RunningNode
  readonly probe: Probe
  readonly id: PeerId
}

/** Adds a node that can send arbitrary values on the probe's protocol. */
export async function addRoguePeer(
  harness: EnvHarness,
): Promise<{ node: RunningNode; env: Env<unknown, never, never> }> {
  let env: Env<unknown, never, never> | undefined
  const silent: Protocol<unknown, never, never> = { start() {}, receive() {}, wake() {} }
  const node = await harness.addNode((mounting) => {
    env = mounting.mount(uncheckedWire, silent, () => {})
  })
  return { node, env: env! }
}

/** Resends a message until it arrives, because delivery is best effort with every driver. */
export async function deliver(harness: EnvHarness, from: NoteEnv, to: RunningProbe, text: string): Promise<void> {
  for (let attempt = 0; attempt < DELIVER_ATTEMPTS_MAX; attempt++) {
    from.send(to.id, { text })
    await harness.advance(50)
    if (to.probe.texts.includes(text)) return
  }
  await harness.until(() => to.probe.texts.includes(text))
}
const DELIVER_ATTEMPTS_MAX = 20

export interface Question {
  readonly text: string
}
export interface Answer {
  readonly text: string
}
const lineShape = shape.record({ text: shape.text(NOTE_BYTES_MAX) })

export const questionWire: CallWire<Question, Answer> = {
  id: '/roost/test-question/1',
  messageBytesMax: NOTE_BYTES_MAX,
  parseRequest: (value) => lineShape(value, 'question'),
  parseReply: (value) => lineShape(value, 'answer'),
}

/** A version of `questionWire` without validation. */
export const uncheckedQuestionWire: CallWire<unknown, unknown> = {
  id: questionWire.id,
  messageBytesMax: 1_048_576,
  parseRequest: (value) => value,
  parseReply: (value) => value,
}
