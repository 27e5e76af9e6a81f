import { Mutex, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { EXEC_ACTION, OUTPUT_STREAMS } from '../../protocol/index.ts'
import { encodeStatement, findJob, linesOf, requestJson } from '../client/index.ts'

export interface ExecOptions {
  readonly unit?: number
  /** `false` if `--no-terminal` is given. */
  readonly terminal: boolean
}

/** The default command: bash if it is installed, otherwise sh. */
const SHELL = ['/bin/sh', '-c', 'command -v bash >/dev/null && exec bash; exec sh']

interface SessionOutput {
  readonly session?: string
  readonly stdout?: string
  readonly stderr?: string
  readonly exitCode?: number
}

/**
 * `roost exec JOB [COMMAND...]`: runs a command inside a running unit, with a terminal if the caller has one. Exits
 * with the command's status.
 */
export async function exec(
  context: CommandContext,
  name: string,
  words: readonly string[],
  { unit = 0, terminal: mayHaveTerminal }: ExecOptions,
): Promise<void> {
  if (Number.isNaN(unit)) throw new RoostError('USAGE', '--unit must be a unit index, counted from 0')
  const { id } = await findJob(context, name)
  const hasTerminal = mayHaveTerminal && process.stdin.isTTY && process.stdout.isTTY
  const command = words.length === 0 ? SHELL : words.length === 1 ? ['/bin/sh', '-c', words[0]!] : words
  const terminal = hasTerminal ? { ...terminalSize(), type: process.env['TERM'] ?? 'dumb' } : undefined
  const sendJobAction = { jobId: id, unit, via: await context.node(), command, ...(terminal && { terminal }) }
  const statement = await context.sign(EXEC_ACTION, sendJobAction)
  const path = `/jobs/${id}/units/${unit}/sessions`
  const response = await context.fetch(`http://roost/aem${path}`, { method: 'POST', body: encodeStatement(statement) })
  const input = new InputForwarder((parts) =>
    requestJson(context, `${path}/${session}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(parts),
    }),
  )
  let session: string | undefined
  try {
    for await (const line of linesOf(response.body)) {
      const parts = JSON.parse(line) as SessionOutput
      if (parts.session !== undefined) {
        session = parts.session
        input.begin(hasTerminal)
      }
      for (const stream of OUTPUT_STREAMS)
        if (parts[stream] !== undefined) context.output.write(stream, Buffer.from(parts[stream], 'base64'))
      if (parts.exitCode === undefined) continue
      input.end()
      context.exit(parts.exitCode)
    }
  } finally {
    input.end()
  }
  throw new RoostError('CONNECTION_LOST', 'lost the connection to the unit', {
    certain: false,
    hint: `your command was terminated; check the job with \`roost show ${id}\``,
  })
}

interface SessionInput {
  readonly input?: string
  readonly isOver?: true
  readonly terminal?: { readonly rows: number; readonly columns: number }
}

/** Forwards standard input to an exec session, in order and with backpressure. */
class InputForwarder {
  readonly #post: (parts: SessionInput) => Promise<unknown>
  readonly #mutex = new Mutex()
  #isOpen = false
  #hasTerminal = false

  constructor(post: (parts: SessionInput) => Promise<unknown>) {
    this.#post = post
  }

  begin(hasTerminal: boolean): void {
    this.#isOpen = true
    this.#hasTerminal = hasTerminal
    if (hasTerminal) {
      // Pass control characters such as Ctrl-C to the remote program.
      process.stdin.setRawMode(true)
      process.stdout.on('resize', this.#onResize)
    }
    process.stdin.on('data', this.#onData)
    process.stdin.on('end', this.#onEnd)
  }

  end(): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    if (this.#hasTerminal) process.stdin.setRawMode(false)
    process.stdout.off('resize', this.#onResize)
    process.stdin.off('data', this.#onData)
    process.stdin.off('end', this.#onEnd)
    process.stdin.pause()
  }

  readonly #onData = (bytes: Uint8Array): void => {
    process.stdin.pause()
    this.#send({ input: Buffer.from(bytes).toString('base64') })
    void this.#mutex.idle().then(() => this.#isOpen && process.stdin.resume())
  }

  readonly #onEnd = (): void => this.#send({ isOver: true })

  readonly #onResize = (): void => this.#send({ terminal: terminalSize() })

  /**
   * Queues a message. Errors are ignored: a program that has exited accepts no input, and the output stream reports its
   * exit.
   */
  #send(parts: SessionInput): void {
    void this.#mutex.run(() => this.#post(parts)).catch(() => undefined)
  }
}

function terminalSize(): { rows: number; columns: number } {
  return { rows: process.stdout.rows || 24, columns: process.stdout.columns || 80 }
}
