import { resolve } from 'node:path'
import { promisify } from 'node:util'
import type {
  Comparison,
  DownloadReply,
  DownloadRequest,
  Job,
  JobAction,
  JobEvent,
  JobFiles,
  Why,
} from '../../aem/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { pauseOrThrow, type Api } from './api.ts'

/** The length of one wait request. Each reply shows that the daemon is back after an outage. */
const POLL_MS = 60_000

export interface WaitOptions {
  /** Throws `CALL_TIMEOUT` after this time, and leaves the job running. Default: no limit. */
  readonly timeoutMs?: number
  /** Throws `UNIT_FAILED`, with the job as `data.job`, unless it succeeds. Default: true. */
  readonly check?: boolean
  /** Brings back the results of a job that this handle submitted with `here`. Any other handle warns. Default: true. */
  readonly download?: boolean
}

export interface LogOptions {
  /** Default: both. */
  readonly stream?: 'stdout' | 'stderr' | 'both'
  /** Default: all units. */
  readonly unit?: number
}

export interface DownloadOptions extends Omit<DownloadRequest, 'to'> {
  readonly wait?: boolean
}

export interface DiffOptions {
  readonly other?: JobHandle | string
  readonly directory?: string
  /** Adds the changed lines of text files. */
  readonly patch?: boolean
}

export interface JobTunnel {
  /** The port on 127.0.0.1. */
  readonly port: number
  close(): void
}

/** A submitted job. Dropping the handle does not affect the job. */
export class JobHandle {
  readonly id: string
  readonly #api: Api
  readonly #path: string
  readonly #warnings: string[]
  readonly #isSubmitter: boolean
  #isDownloadDue = true

  /** `submission` is given if this program has just submitted the job. */
  constructor(api: Api, id: string, submission?: { readonly warnings: readonly string[] }) {
    this.id = id
    this.#api = api
    this.#path = `/jobs/${encodeURIComponent(id)}`
    this.#warnings = [...(submission?.warnings ?? [])]
    this.#isSubmitter = submission !== undefined
  }

  /** What was skipped or left at risk when the job was submitted, or when `wait` fetched its results. */
  get warnings(): readonly string[] {
    return this.#warnings
  }

  status(): Promise<Job> {
    return this.#api.json(this.#path)
  }

  /** Explains why the job is not running. */
  why(): Promise<Why> {
    return this.#api.json(`${this.#path}/why`)
  }

  /** Waits for the job to end, also across a restart of the daemon. */
  async wait({ timeoutMs = Infinity, check = true, download = true }: WaitOptions = {}): Promise<Job> {
    const job = await this.#untilEnded(performance.now() + timeoutMs)
    const { here, shared } = job.description?.stage ?? {}
    const hasResults = download && this.#isDownloadDue && here && !shared && job.startedAtMs !== undefined
    if (hasResults && !this.#isSubmitter)
      this.#warnings.push(`the results of job ${job.id} were not fetched; call download()`)
    else if (hasResults) {
      try {
        this.#warnings.push(...(await this.download()).warnings)
        this.#isDownloadDue = false
      } catch (thrown) {
        // The job's own failure matters more, and is often the cause.
        if (job.state === 'done') throw thrown
        this.#warnings.push((thrown as Error).message)
      }
    }
    if (!check || job.state === 'done') return job
    throw new RoostError('UNIT_FAILED', `job ${job.id} ${job.state}: ${job.reason}`, {
      data: { job },
      hint: 'read its output with `job.logs()`',
    })
  }

  /** Returns the output so far. */
  async logs(query: LogOptions = {}): Promise<string> {
    return (await this.#api.open(`${this.#path}/logs`, { query })).text()
  }

  /** Yields the output from its start until the job ends. */
  async *follow(options: LogOptions = {}): AsyncGenerator<string, void, void> {
    const { body } = await this.#api.open(`${this.#path}/logs`, { query: { ...options, follow: true } })
    if (body) yield* body.pipeThrough(new TextDecoderStream())
  }

  /** Yields the job's events from the first until it ends, also across a restart of the daemon. */
  async *events(): AsyncGenerator<JobEvent, void, void> {
    for (let [from, failuresCount] = [1, 0]; ;)
      try {
        for await (const event of this.#api.lines<JobEvent>(`/aem${this.#path}/events`, {
          query: { follow: true, from },
        })) {
          from = event.number + 1
          failuresCount = 0
          yield event
          if (event.type === 'ended') return
        }
        throw new RoostError('CONNECTION_LOST', `the event stream of job ${this.id} closed before the job ended`)
      } catch (thrown) {
        await pauseOrThrow(thrown, ++failuresCount)
      }
  }

  /** Lists the files that the job wrote. */
  files(): Promise<JobFiles> {
    return this.#api.json(`${this.#path}/files`)
  }

  async read(name: string, query: { readonly unit?: number } = {}): Promise<Buffer> {
    const response = await this.#api.open(`${this.#path}/files/${encodeURIComponent(name)}`, { query })
    return Buffer.from(await response.arrayBuffer())
  }

  /**
   * Saves the job's files like `roost get`. `to` defaults to the folder of a job that was submitted with `here`. With
   * `wait`, it first waits for the job to end, in any state.
   */
  async download(to?: string, { wait, ...options }: DownloadOptions = {}): Promise<DownloadReply> {
    if (wait) await this.#untilEnded(Infinity)
    const body = { ...options, to: to && resolve(to) }
    return this.#api.json(`${this.#path}/download`, { body, query: { umask: await readUmask() } })
  }

  /** Compares the job with `other`, or else with `directory`, by default its own folder. Check the reply's `omissions`. */
  diff({ other, directory, patch }: DiffOptions = {}): Promise<Comparison> {
    const id = other instanceof JobHandle ? other.id : other
    return this.#api.json(`${this.#path}/diff`, {
      body: { other: id, directory: directory && resolve(directory), patch },
    })
  }

  /** Waits for the job to start, and forwards a local port to it until it ends or the tunnel is closed. */
  async tunnel(
    port: number,
    options: { readonly unit?: number; readonly localPort?: number } = {},
  ): Promise<JobTunnel> {
    const closing = new AbortController()
    const call = { body: { ...options, port }, signal: closing.signal }
    const { value } = await this.#api.lines<{ port: number }>(`${this.#path}/tunnel`, call).next()
    if (!value) throw new RoostError('CONNECTION_LOST', `the tunnel to job ${this.id} closed before it was ready`)
    return { port: value.port, close: () => closing.abort() }
  }

  /** Asks the job to stop. It is `cancelling` until it has; `force` ends the wait for machines that are down. */
  cancel(options: { readonly force?: boolean } = {}): Promise<Job> {
    return this.#act('cancel', options)
  }

  hold(): Promise<Job> {
    return this.#act('hold')
  }

  release(): Promise<Job> {
    return this.#act('release')
  }

  suspend(): Promise<Job> {
    return this.#act('suspend')
  }

  resume(): Promise<Job> {
    return this.#act('resume')
  }

  /** Sends a signal, such as `USR1`, to all running units. */
  signal(signal: string): Promise<Job> {
    return this.#act('signal', { signal })
  }

  resize(count: number): Promise<Job> {
    return this.#act('resize', { count })
  }

  /** Changes the time limit, or the other terms of a queued job. A refusal leaves the job as it was. */
  update(changes: {
    time?: string | number
    memory?: string | number
    cores?: number
    where?: string
    priority?: number
    throttle?: number
  }): Promise<Job> {
    return this.#act('update', changes)
  }

  #act(action: JobAction, body: object = {}): Promise<Job> {
    return this.#api.json(`${this.#path}/${action}`, { body })
  }

  async #untilEnded(deadlineMs: number): Promise<Job> {
    for (let failuresCount = 0; ;) {
      const leftMs = Math.ceil(Math.max(0, deadlineMs - performance.now()))
      try {
        const job = await this.#api.json<Job>(`${this.#path}/wait`, { query: { timeoutMs: Math.min(leftMs, POLL_MS) } })
        if (job.endedAtMs !== undefined) return job
        failuresCount = 0
      } catch (thrown) {
        await pauseOrThrow(thrown, ++failuresCount)
      }
      if (performance.now() >= deadlineMs)
        throw new RoostError('CALL_TIMEOUT', `job ${this.id} has not ended yet`, {
          hint: 'wait again, or stop it with `job.cancel()`',
        })
    }
  }
}

/** Asks a shell, because `process.umask()` clears the mask for a moment, while other threads may create files. */
async function readUmask(): Promise<string> {
  const { exec } = await import('node:child_process')
  return (await promisify(exec)('umask')).stdout.trim()
}
