import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import { RoostError } from '../../../overlay/index.ts'
import type { TerminalSize } from '../../protocol/index.ts'
import { spawnApart } from '../system/index.ts'
import { entering, type RunningUnit } from './command.ts'
import { onTerminal, resizeTerminal } from './terminal.ts'

/** What comes of a program, one after another; `exitCode` is the last: 128 and the signal's number where one ended it. */
export type ExecOutput =
  | { readonly stdout: Uint8Array }
  | { readonly stderr: Uint8Array }
  | { readonly exitCode: number }

/** Between the polite signal and the other one. */
const KILL_AFTER_MS = 5_000

/** A program that runs beside those of a unit, and not without whoever began it: neither without the unit nor without its reader. */
export class ExecSession {
  readonly #child: ChildProcessWithoutNullStreams
  readonly #hasTerminal: boolean

  constructor(unit: RunningUnit, command: readonly string[], terminal?: TerminalSize & { readonly type: string }) {
    const inner = terminal ? { ...unit, env: { ...unit.env, TERM: terminal.type } } : unit
    const { argv, env } = entering(inner, command, { hasTerminal: terminal !== undefined })
    const [program, ...words] = terminal ? onTerminal(argv, terminal) : argv
    this.#hasTerminal = terminal !== undefined
    unit.directory.markEntered()
    this.#child = spawnApart(program!, words, {
      cwd: unit.directory.work,
      env: { ...env, SHELL: '/bin/sh' },
      detached: true,
    })
    // Who does not read any more has gone; that is found out where it is written to.
    this.#child.stdin.on('error', () => undefined)
  }

  /** To be read once. Whoever cancels it ends the program. */
  output(): ReadableStream<ExecOutput> {
    const child = this.#child
    const streams = [child.stdout, child.stderr]
    let isRead = true
    return new ReadableStream<ExecOutput>({
      start: (controller) => {
        const push = (output: ExecOutput): void => {
          if (!isRead) return
          controller.enqueue(output)
          if ((controller.desiredSize ?? 0) <= 0) for (const stream of streams) stream.pause()
        }
        child.stdout.on('data', (stdout: Uint8Array) => push({ stdout }))
        child.stderr.on('data', (stderr: Uint8Array) => push({ stderr }))
        child.once('error', (thrown) => controller.error(thrown))
        child.once('close', (code, signal) => {
          push({ exitCode: code ?? 128 + (signal === null ? 0 : constants.signals[signal]) })
          if (isRead) controller.close()
        })
      },
      pull: () => {
        for (const stream of streams) stream.resume()
      },
      cancel: () => {
        isRead = false
        for (const stream of streams) stream.resume()
        this.end()
      },
    })
  }

  /** Resolves when there is room for more; `BUSY` for who does not wait for that. */
  async write(input: Uint8Array): Promise<void> {
    if (this.#child.stdin.writableNeedDrain) throw new RoostError('BUSY', 'the program has not read what it was given')
    if (this.#child.stdin.writable && !this.#child.stdin.write(input))
      await Promise.race([once(this.#child.stdin, 'drain'), once(this.#child, 'close')])
  }

  endInput(): void {
    this.#child.stdin.end()
  }

  resize(size: TerminalSize): void {
    if (this.#hasTerminal && this.#child.pid !== undefined) resizeTerminal(this.#child.pid, size)
  }

  /** As when a terminal is closed. */
  end(): void {
    this.#signal('SIGHUP')
    setTimeout(() => this.#signal('SIGKILL'), KILL_AFTER_MS).unref()
  }

  #signal(signal: NodeJS.Signals): void {
    const { pid, exitCode, signalCode } = this.#child
    if (pid === undefined || exitCode !== null || signalCode !== null) return
    try {
      process.kill(-pid, signal)
    } catch {
      // It ended by itself.
    }
  }
}
