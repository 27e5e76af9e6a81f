import { Writable } from 'node:stream'
import { asRoostError, Mutex, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { EXEC_ACTION, OUTPUT_STREAMS, type Exec, type OutputStream, type TerminalSize } from '../../protocol/index.ts'
import { encodeStatement, linesOf, requestJson } from '../../client/index.ts'

/** A running unit, and the signal that closes all sessions in it. */
export interface Target {
  readonly context: CommandContext
  readonly id: string
  readonly unit: number
  readonly signal: AbortSignal
}

export type SessionRequest = Partial<Pick<Exec, 'command' | 'terminal' | 'service' | 'address'>>

/** Receives output. The session waits for a returned promise before it reads more. */
export type OutputSink = (stream: OutputStream, bytes: Uint8Array) => unknown

/**
 * The sessions that one command may have open. Each occupies one of the 64 streams between two nodes, and needs another
 * for its input.
 */
export const SESSIONS_COUNT_MAX = 30
/** The most input in one request. In base64, it stays within the route's limit. */
const INPUT_BYTES_MAX = 768 * 1024

/** The client's side of a command or service that runs inside a unit. */
export class Session {
  /** The remote standard input. Whatever is written during one request is combined into the next. */
  readonly input = new Writable({
    highWaterMark: INPUT_BYTES_MAX,
    writev: (chunks, done) => void this.#write(Buffer.concat(chunks.map(({ chunk }) => chunk))).then(() => done()),
    final: (done) => void this.#send({ isOver: true }).then(() => done()),
  })
  readonly #target: Target
  readonly #path: string
  readonly #lines: AsyncIterable<string>
  readonly #closing: AbortController
  readonly #mutex = new Mutex()
  #hasDeliveredInput = false

  /** Starts a session. Throws `DENIED` unless the user owns the job, and `CONFLICT` unless the unit is running. */
  static async open(target: Target, request: SessionRequest): Promise<Session> {
    const { context, id, unit } = target
    const { command = [], terminal, service, address } = request
    const what = {
      command,
      ...(terminal && { terminal: { ...terminal } }),
      ...(service && { service }),
      ...(address && { address }),
    }
    const statement = await context.sign(EXEC_ACTION, { jobId: id, unit, via: await context.node(), ...what })
    const closing = new AbortController()
    const signal = AbortSignal.any([target.signal, closing.signal])
    const path = `/jobs/${id}/units/${unit}/sessions`
    const response = await context.fetch(`http://roost/aem${path}`, {
      method: 'POST',
      body: encodeStatement(statement),
      signal,
    })
    const lines = linesOf(response.body)
    const first = await lines.next()
    if (first.done) throw connectionLost(id)
    const { session } = JSON.parse(first.value) as { session: string }
    return new Session({ ...target, signal }, `${path}/${session}`, lines, closing)
  }

  private constructor(target: Target, path: string, lines: AsyncIterable<string>, closing: AbortController) {
    this.#target = target
    this.#path = path
    this.#lines = lines
    this.#closing = closing
  }

  /** Whether the unit's node has confirmed all of the input and its end. */
  get hasDeliveredInput(): boolean {
    return this.#hasDeliveredInput
  }

  /** Passes all output to `sink` and returns the exit status. Throws if output or input may have been lost. */
  async read(sink: OutputSink): Promise<number> {
    try {
      for await (const line of this.#lines) {
        const parts = JSON.parse(line) as { stdout?: string; stderr?: string; exitCode?: number }
        for (const stream of OUTPUT_STREAMS)
          if (parts[stream] !== undefined) await sink(stream, Buffer.from(parts[stream], 'base64'))
        if (parts.exitCode !== undefined) return parts.exitCode
      }
      throw connectionLost(this.#target.id)
    } catch (thrown) {
      throw this.#closing.signal.aborted ? connectionLost(this.#target.id) : thrown
    } finally {
      this.#closing.abort()
    }
  }

  resize(terminal: TerminalSize): void {
    void this.#send({ terminal })
  }

  async #write(bytes: Buffer): Promise<void> {
    for (let start = 0; start < bytes.length; start += INPUT_BYTES_MAX)
      await this.#send({ input: bytes.toString('base64', start, start + INPUT_BYTES_MAX) })
  }

  async #send(message: object): Promise<void> {
    const { context, signal } = this.#target
    if (signal.aborted) return
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, signal }
    try {
      await this.#mutex.run(() =>
        requestJson(context, this.#path, { ...init, body: Buffer.from(JSON.stringify(message)) }),
      )
      if ('isOver' in message) this.#hasDeliveredInput = true
    } catch (thrown) {
      // A program that has exited accepts no input. After any other failure, the input would have a gap.
      if (!signal.aborted && asRoostError(thrown).code !== 'RECORD_NOT_FOUND') this.#closing.abort()
    }
  }
}

/** An open connection to a socket in a unit. */
export interface Connection {
  readonly input: Writable
  /** Passes the incoming bytes to `sink` until the other side closes the connection. */
  read(sink: OutputSink): Promise<unknown>
}

/** Connects to a host and port, or to a path, from inside a unit. Throws `UNIT_FAILED` if nothing listens there. */
export async function connect(target: Target, address: readonly string[]): Promise<Connection> {
  const session = await Session.open(target, { service: 'connect', address })
  const opened = Promise.withResolvers<void>()
  const receiver = Promise.withResolvers<OutputSink>()
  let isOpen = false
  let problem = ''
  const ended = session.read(async (stream, bytes) => {
    if (stream === 'stderr') return (problem = Buffer.from(bytes).toString().trim())
    // The first byte only confirms the connection.
    const data = bytes.subarray(isOpen ? 0 : 1)
    isOpen = true
    opened.resolve()
    return (await receiver.promise)(stream, data)
  })
  await Promise.race([opened.promise, ended])
  if (!isOpen) throw new RoostError('UNIT_FAILED', `cannot connect to ${address.join(':')} in the job: ${problem}`)
  return {
    input: session.input,
    read(sink) {
      receiver.resolve(sink)
      return ended
    },
  }
}

function connectionLost(id: string): RoostError {
  return new RoostError('CONNECTION_LOST', 'lost the connection to the unit', {
    certain: false,
    hint: `your command was terminated; check the job with \`roost show ${id}\``,
  })
}
