import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { OUTPUT_CHARS_MAX } from './outcome.ts'

export interface Ended {
  /** The exit code, or the name of the signal. */
  readonly status: number | string
  readonly stderr: string
}

/** Runs Node.js processes, and kills those that remain when this process exits or `close` is called. */
export class Children {
  isClosed = false
  readonly #running = new Set<ChildProcess>()

  readonly close = (): void => {
    this.isClosed = true
    process.off('exit', this.close)
    for (const child of this.#running) child.kill('SIGKILL')
  }

  constructor() {
    process.on('exit', this.close)
  }

  /** Passes each line of a process's output to `onLine`. A worker notices a killed parent by its closed IPC channel. */
  async run(args: readonly string[], onLine: (line: string) => void): Promise<Ended> {
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe', 'ipc'] })
    this.#running.add(child)
    let stderr = ''
    child.stderr!.setEncoding('utf8').on('data', (text: string) => (stderr = (stderr + text).slice(-OUTPUT_CHARS_MAX)))
    const read = async (): Promise<void> => {
      for await (const line of createInterface(child.stdout!)) onLine(line)
    }
    await Promise.all([once(child, 'close'), read()])
    this.#running.delete(child)
    return { status: child.exitCode ?? child.signalCode!, stderr }
  }
}
