import { spawn } from 'node:child_process'
import { Mutex, RoostError } from '../../../overlay/index.ts'
import type { BatchJob, BatchRequest, BatchSystem, Cluster, Command, Join, Place } from './batch-system.ts'

/** How long a program of the batch system may take; most try for a while where nobody answers them. */
const COMMAND_MS_MAX = 60_000
/** What it may print: some hundred thousand jobs. */
const OUTPUT_BYTES_MAX = 64 * 1_048_576
/** Of what it says when it fails, this much is passed on. */
const COMPLAINT_CHARS_MAX = 500

/** The jobs of one user as the batch system had them at one moment. */
export interface Listing {
  /** When it was asked: what was submitted later need not be there. */
  readonly askedMs: number
  /** By label. */
  readonly jobs: ReadonlyMap<string, BatchJob>
}

/** What tells a batch job from all others of this daemon: its name, and in an array its number there. */
export function labelOf(name: string, task?: number): string {
  return task === undefined ? name : `${name}${TASK_MARK}${task}`
}

const TASK_MARK = '#'

/** Speaks to a batch system through its programs. Whatever they do not do is `UNIT_FAILED`, in their own words. */
export class BatchQueue {
  readonly #system: BatchSystem
  readonly #place: Place
  #isSpreadAbove = Infinity
  readonly #mutex = new Mutex()

  constructor(system: BatchSystem, place: Place) {
    this.#system = system
    this.#place = place
  }

  get name(): string {
    return this.#system.name
  }

  /** The variable that tells the jobs of an array apart; undefined where there are no arrays. */
  get taskVariable(): string | undefined {
    return this.#system.taskVariable
  }

  /** How a program joins a job that runs; undefined where none can. */
  get join(): Join | undefined {
    return this.#system.join
  }

  async submit(request: Omit<BatchRequest, 'isSpread'>): Promise<void> {
    const isSpread = request.cores > this.#isSpreadAbove
    await this.#run(this.#system.submit({ ...request, isSpread }, this.#place))
  }

  async cancel(ids: readonly string[]): Promise<void> {
    await this.#run(this.#system.cancel(ids))
  }

  /** Of several with one name the one that has got furthest counts. */
  async list(): Promise<Listing> {
    const askedMs = performance.now()
    const jobs = new Map<string, BatchJob>()
    for (const job of this.#system.readJobs(await this.#run(this.#system.jobs))) {
      const label = labelOf(job.name, job.task)
      const other = jobs.get(label)
      if (other === undefined || PRECEDENCE[job.state] > PRECEDENCE[other.state]) jobs.set(label, job)
    }
    return { askedMs, jobs }
  }

  /** How a job ended that is not listed any more; undefined where the batch system does not say so. */
  async recall(label: string): Promise<BatchJob | undefined> {
    const { past } = this.#system
    if (past === undefined) return undefined
    try {
      const jobs = past.read(await this.#run(past.find(label.split(TASK_MARK)[0]!)))
      return jobs.find(({ name, task, state }) => labelOf(name, task) === label && state === 'ended')
    } catch {
      // Most of these programs fail where they find nothing.
      return undefined
    }
  }

  async look(): Promise<Cluster> {
    const outputs: string[] = []
    for (const command of this.#system.cluster) outputs.push(await this.#run(command))
    const cluster = this.#system.readCluster(outputs, this.#place)
    this.#isSpreadAbove = cluster.hostCores
    const freeAtMs = cluster.partition !== undefined && cluster.freeCores === 0 ? await this.#forecast() : undefined
    return { ...cluster, ...(freeAtMs !== undefined && { freeAtMs }) }
  }

  /** Nothing depends on it. */
  async #forecast(): Promise<number | undefined> {
    const { forecast } = this.#system
    try {
      return forecast?.read(await this.#run(forecast.ask(this.#place)))
    } catch {
      return undefined
    }
  }

  /** One program at a time: whoever runs a batch system asks for that. */
  #run(command: Command): Promise<string> {
    return this.#mutex.run(() => this.#runNow(command))
  }

  #runNow({ program, arguments: words, nothing, isHeardOnStderr }: Command): Promise<string> {
    const child = spawn(program, words, {
      env: this.environment,
      timeout: COMMAND_MS_MAX,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    return new Promise((resolve, reject) => {
      const fail = (why: string): void =>
        reject(new RoostError('UNIT_FAILED', `${program}: ${why}`, { certain: false }))
      const output: Buffer[] = []
      const complaint: Buffer[] = []
      let bytes = 0
      const take = (pieces: Buffer[]) => (piece: Buffer) => {
        bytes += piece.length
        if (bytes <= OUTPUT_BYTES_MAX) pieces.push(piece)
        else child.kill()
      }
      child.stdout.on('data', take(output))
      child.stderr.on('data', take(complaint))
      child.once('error', (cause) => reject(unstartable(program, cause)))
      child.once('close', (code) => {
        if (code === 0 && bytes <= OUTPUT_BYTES_MAX)
          return resolve(Buffer.concat(isHeardOnStderr ? [...complaint, ...output] : output).toString())
        const said = Buffer.concat([...complaint, ...output])
          .toString()
          .trim()
          .slice(0, COMPLAINT_CHARS_MAX)
        if (nothing?.test(said)) return resolve('')
        fail(said || (code === null ? 'it did not answer in time' : `it ended with ${code}`))
      })
    })
  }

  /** What its programs need. Batch systems hand it on to jobs: nothing else of the daemon's is to be there. */
  get environment(): Readonly<Record<string, string>> {
    const isPassed = (name: string): boolean =>
      PASSED.has(name) || this.#system.variables.some((beginning) => name.startsWith(beginning))
    return Object.fromEntries(Object.entries(process.env).filter(([name]) => isPassed(name))) as Record<string, string>
  }
}

function unstartable(program: string, cause: NodeJS.ErrnoException): RoostError {
  if (cause.code !== 'ENOENT') return new RoostError('UNIT_FAILED', `${program}: ${cause.message}`, { cause })
  return new RoostError('UNIT_FAILED', `${program} is not on the PATH of the daemon`, {
    cause,
    hint: 'install the programs of the batch system on this machine, and start the daemon with them on its PATH',
  })
}

const PASSED: ReadonlySet<string> = new Set(['PATH', 'HOME', 'USER', 'LOGNAME', 'TZ', 'LD_LIBRARY_PATH'])

const PRECEDENCE = { ended: 0, queued: 1, running: 2 } as const
