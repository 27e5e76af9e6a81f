import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { isFinal, type JobState } from '../../aem/protocol/index.ts'
import { asRoostError, errorFromRecord, type ErrorRecord, RoostError } from '../../overlay/error/index.ts'
import type { Children } from './child.ts'
import { type JobOptions, NO_NODE_CODE, withGivenPaths, writeJobFolder } from './job-folder.ts'
import { failure, type Outcome, OUTPUT_CHARS_MAX, parseOutcome, type Run } from './outcome.ts'

/** The number of elements that one `roost wait` asks about. */
const WAIT_COUNT_MAX = 50

export interface GridOptions extends JobOptions {
  /** Holds the submitted job until it has ended. */
  readonly folder: string
  /** The flags that select the daemon, such as `--context`. */
  readonly globals: readonly string[]
  readonly children: Children
  onJob(id: string): void
  onOutcome(run: Run, outcome: Outcome): void
  progress(text: string): void
}

interface ElementEnd {
  readonly state: string
  readonly exitCode: number
  readonly reason: string
}

/**
 * Performs runs as an array job, through the `roost` command. An interrupted sweep leaves its job folder behind.
 * Submitting that folder again returns the same job, because it holds an idempotency key.
 */
export class GridSweep {
  readonly #options: GridOptions
  readonly #pending: Map<string, Run>
  /** The output so far of the pending runs. */
  readonly #outputs = new Map<Run, { stdout: Buffer; stderr: Buffer }>()

  constructor(runs: readonly Run[], options: GridOptions) {
    this.#options = options
    this.#pending = new Map(runs.map((run) => [run.key, run]))
  }

  async run(): Promise<void> {
    const { folder, progress } = this.#options
    if (existsSync(folder)) await this.#follow({ isResumed: true })
    for (const sendsNode of [false, true]) {
      if (this.#pending.size === 0) return
      if (sendsNode)
        progress("some machines have no Node.js 24 that jobs can use; sending this machine's with their runs")
      writeJobFolder(folder, [...this.#pending.values()], { ...this.#options, sendsNode })
      await this.#follow({ isResumed: false })
    }
    for (const run of this.#pending.values()) this.#finish(run, failure('its machine cannot run Node.js 24'))
  }

  /** Submits the folder's job and collects its outcomes. Runs that deserve another job stay pending. */
  async #follow({ isResumed }: { readonly isResumed: boolean }): Promise<void> {
    const { folder, onJob } = this.#options
    const read = (name: string): string => readFileSync(join(folder, name), 'utf8')
    const keys = read('runs')
      .trim()
      .split('\n')
      .map((line) => (JSON.parse(line) as Pick<Run, 'key'>).key)
    const { id } = await this.#ask<{ id: string }>('submit', '--key', read('key'), join(folder, 'job.json')).catch(
      (cause: unknown) => {
        const [, flag, problem] =
          /job\.json:[\d:]+ (?:limits\.)?(where|memory|time): (.*)/.exec(asRoostError(cause).message) ?? []
        if (flag === undefined) throw cause
        rmSync(folder, { recursive: true })
        throw new RoostError('USAGE', `--${flag}: ${problem}`, { cause, hint: 'see `roost sim help sweep`' })
      },
    )
    // Replace a job that was cancelled or failed before this command, but not one that is cancelled now.
    const hadEnded = isResumed && isFinal((await this.#ask<{ state: JobState }>('show', id)).state)
    onJob(id)
    await this.#collect(keys, '--follow', id)
    const missing = keys.flatMap((key, at) =>
      this.#pending.has(key) ? [{ run: this.#pending.get(key)!, name: `${id}_${at + 1}` }] : [],
    )
    const ends: ElementEnd[] = []
    for (let at = 0; at < missing.length; at += WAIT_COUNT_MAX) {
      const names = missing.slice(at, at + WAIT_COUNT_MAX).map(({ name }) => name)
      ends.push(...(await this.#ask<{ jobs: ElementEnd[] }>('wait', ...names)).jobs)
    }
    // The stream may have broken while the job was running.
    if (ends.some(({ exitCode }) => exitCode === 0)) await this.#collect(keys, id)
    rmSync(folder, { recursive: true, force: true })
    for (const [at, { run }] of missing.entries()) {
      const { state, exitCode, reason } = ends[at]!
      if (hadEnded || exitCode === NO_NODE_CODE || !this.#pending.has(run.key)) continue
      const why =
        exitCode === 0
          ? 'its result could not be read from the grid'
          : `its array element ended as ${state} (${reason})`
      this.#finish(run, failure(why, this.#outputs.get(run)?.stderr.toString()))
    }
  }

  /** Reads outcomes from `roost logs`. Its own failure shows as missing outcomes. */
  async #collect(keys: readonly string[], ...args: string[]): Promise<void> {
    this.#outputs.clear()
    await this.#roost(['logs', ...args], (line) => {
      const {
        element = 0,
        stream,
        base64,
      } = JSON.parse(line) as { element?: number; stream: 'stdout' | 'stderr'; base64?: string }
      const run = this.#pending.get(keys[element - 1] ?? '')
      if (run === undefined || base64 === undefined) return
      const output = this.#outputs.get(run) ?? { stdout: Buffer.alloc(0), stderr: Buffer.alloc(0) }
      this.#outputs.set(run, output)
      output[stream] = Buffer.concat([output[stream], Buffer.from(base64, 'base64')]).subarray(-OUTPUT_CHARS_MAX)
      const outcome = parseOutcome(run.key, output.stdout.toString())
      if (outcome !== undefined) this.#finish(run, withGivenPaths(outcome, run.task))
    })
  }

  #finish(run: Run, outcome: Outcome): void {
    this.#pending.delete(run.key)
    this.#outputs.delete(run)
    this.#options.onOutcome(run, outcome)
  }

  /** Returns a command's JSON document and passes on its warnings. Throws its error if it prints no document. */
  async #ask<Reply>(...args: string[]): Promise<Reply> {
    let document = ''
    const last = (await this.#roost(args, (line) => (document += line))).trim().split('\n').at(-1)!
    const record = (last.startsWith('{') ? JSON.parse(last) : {}) as Partial<ErrorRecord> & { warnings?: string[] }
    for (const warning of record.warnings ?? []) this.#options.progress(`warning: ${warning}`)
    if (document !== '') return JSON.parse(document) as Reply
    throw record.code
      ? errorFromRecord(record as ErrorRecord)
      : new RoostError('SWEEP_FAILED', `roost ${args[0]} failed: ${last}`)
  }

  /** Runs `roost --json` and returns its standard error. */
  async #roost(args: readonly string[], onLine: (line: string) => void): Promise<string> {
    const { children, entry, globals } = this.#options
    return (await children.run([entry, ...globals, '--json', ...args], onLine)).stderr
  }
}
