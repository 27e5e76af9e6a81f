import { spawn } from 'node:child_process'
import { Semaphore, type Log, type PolicyDecision } from '../../overlay/index.ts'
import { killGroup } from '../sensors/index.ts'
import { AnswerCache, type TimedAnswer } from './answer-cache.ts'
import type { Question } from './entities.ts'

/** The time limit of one run. It leaves time to reply before a controller's request to a worker times out. */
export const PROGRAM_MS = 3_000
/** How long a decision is reused. A longer time runs the program less often, but delays a new ban. */
const DECISION_MS = 30_000
/** How long a failure is reused before the program gets another try. */
const FAILURE_MS = 5_000
const RUNNING_COUNT_MAX = 4
/** The number of requests that may be running or waiting. Further ones are denied. */
const PENDING_COUNT_MAX = 64
/** How much of each output stream is kept. */
const OUTPUT_CHARS_MAX = 4_096
const REASON_CHARS_MAX = 200

export interface ProgramDependencies {
  readonly log: Pick<Log, 'warn'>
  readonly nowMs: () => number
  readonly timeoutMs?: number
}

/**
 * A node owner's authorisation program, after DataGrid's LCAS. It reads one request as JSON on standard input. Exit
 * status 0 allows the request. Anything else denies it, and the first line of standard output is the reason.
 */
export class AuthorizationProgram {
  readonly #path: string
  readonly #dependencies: ProgramDependencies
  readonly #answers: AnswerCache
  readonly #semaphore = new Semaphore(RUNNING_COUNT_MAX)
  #pendingCount = 0

  constructor(path: string, dependencies: ProgramDependencies) {
    this.#path = path
    this.#dependencies = dependencies
    this.#answers = new AnswerCache(dependencies.nowMs)
  }

  denial({ request: { member, action, resource }, profileOf, node }: Question): PolicyDecision {
    const input = JSON.stringify({
      action,
      member: profileOf(member),
      resource: { ...resource.attributes, type: resource.type },
      node,
    })
    return this.#answers.get(input, async () => {
      if (this.#pendingCount >= PENDING_COUNT_MAX)
        return { denial: 'its authorisation program is overloaded', keepMs: 0 }
      this.#pendingCount++
      return this.#semaphore
        .run(() => this.#run(input))
        .catch((error: Error) => {
          this.#dependencies.log.warn({ program: this.#path, error }, 'the authorisation program failed')
          return { denial: `its authorisation program ${error.message}`, keepMs: FAILURE_MS }
        })
        .finally(() => this.#pendingCount--)
    })
  }

  #run(input: string): Promise<TimedAnswer> {
    const { log, timeoutMs = PROGRAM_MS } = this.#dependencies
    const { promise, resolve, reject } = Promise.withResolvers<TimedAnswer>()
    const child = spawn(this.#path, { cwd: '/', detached: true })
    child.once('error', ({ code }: NodeJS.ErrnoException) => reject(new Error(`could not start (${code})`)))
    if (child.pid === undefined) return promise
    const timer = setTimeout(() => {
      if (child.exitCode === null) killGroup(child.pid)
      for (const stream of child.stdio) stream?.destroy()
      reject(new Error(`timed out after ${timeoutMs / 1_000} s`))
    }, timeoutMs)
    let [stdout, stderr] = ['', '']
    child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout = (stdout + text).slice(0, OUTPUT_CHARS_MAX)))
    child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr = (stderr + text).slice(0, OUTPUT_CHARS_MAX)))
    // The program need not read its input.
    child.stdin.on('error', () => {}).end(`${input}\n`)
    // A background process would keep the pipes open.
    child.once('exit', () => killGroup(child.pid))
    child.once('close', (code, signal) => {
      clearTimeout(timer)
      if (code === 0) return resolve({ denial: undefined, keepMs: DECISION_MS })
      if (stderr !== '') log.warn({ program: this.#path, stderr }, 'the authorisation program printed an error')
      if (code === null) return reject(new Error(`was killed by ${signal}`))
      const reason = firstLine(stdout, REASON_CHARS_MAX)
      if (reason === '') return reject(new Error(`exited with status ${code}`))
      resolve({ denial: `${reason} (authorisation program)`, keepMs: DECISION_MS })
    })
    return promise
  }
}

/** Returns the first line of untrusted text, without control characters. */
export function firstLine(text: string, charsMax: number): string {
  const [line = ''] = text.trim().split(/[\r\n]/, 1)
  return line
    .replace(/\p{Cc}/gu, ' ')
    .slice(0, charsMax)
    .toWellFormed()
}
