import { runProgram } from '../../../lib/common/index.ts'
import { asRoostError, Mutex, RoostError, type GpuGroup } from '../../../overlay/index.ts'
import type { BatchJob, BatchRequest, BatchSystem, Cluster, Command, Join, BatchTarget } from './batch-system.ts'
import { mostPerHost } from './cluster-gpus.ts'
import { isOnPath } from './recognise.ts'
import { mebibytesOf } from './systems/index.ts'

/** Timeout for a batch system command. Most of them retry for a while if their server is down. */
const COMMAND_MS_MAX = 60_000
/** Output limit for one command, enough for several hundred thousand jobs. */
const OUTPUT_BYTES_MAX = 64 * 1_048_576
/** How much of a failed command's output goes into the error. */
const ERROR_CHARS_MAX = 500

/** A snapshot of one user's batch jobs. */
export interface Listing {
  /** When the listing was requested. Jobs submitted later may be missing. */
  readonly requestedMs: number
  /** The jobs by label (see `labelOf`). */
  readonly jobs: ReadonlyMap<string, BatchJob>
}

/** Returns the label that identifies one of this daemon's batch jobs: its name, plus its task number in an array. */
export function labelOf(name: string, task?: number): string {
  return task === undefined ? name : `${name}${TASK_MARK}${task}`
}

const TASK_MARK = '#'

/** Runs a batch system's commands. A failure has the command's own message, and is `BUSY` if it will pass, or else `UNIT_FAILED`. */
export class BatchQueue {
  readonly #system: BatchSystem
  readonly #target: BatchTarget
  #isSpreadAbove = Infinity
  #hostMemoryBytes = Infinity
  readonly #mutex = new Mutex()

  constructor(system: BatchSystem, target: BatchTarget) {
    this.#system = system
    this.#target = target
  }

  get name(): string {
    return this.#system.name
  }

  /** The environment variable that holds an array task's number. Undefined if arrays are not supported. */
  get taskVariable(): string | undefined {
    return this.#system.taskVariable
  }

  /** How to run a command inside a running job. Undefined if that is not supported. */
  get join(): Join | undefined {
    return this.#system.join
  }

  get signalsAllProcesses(): boolean {
    return this.#system.signalsAllProcesses === true
  }

  /** Checks whether a job with this many cores needs several hosts. */
  spreads(cores: number): boolean {
    return cores > this.#isSpreadAbove
  }

  async submit(request: Omit<BatchRequest, 'isSpread'>): Promise<void> {
    const isSpread = this.spreads(request.cores)
    const { memoryBytes = 0 } = request
    if (!isSpread && !this.#system.detectsOversized && memoryBytes > this.#hostMemoryBytes) {
      const sizes = `${mebibytesOf(memoryBytes)} MiB of memory, and the largest host has ${mebibytesOf(this.#hostMemoryBytes)}`
      throw new RoostError('UNIT_FAILED', `the batch job would wait forever: it needs ${sizes}`)
    }
    await this.#run(this.#system.submit({ ...request, isSpread }, this.#target))
  }

  async cancel(ids: readonly string[]): Promise<void> {
    await this.#run(this.#system.cancel(ids))
  }

  /**
   * Lists the user's jobs. If several share a label, a running one wins over a queued one, and that over an ended one.
   */
  async list(): Promise<Listing> {
    const requestedMs = performance.now()
    const jobs = new Map<string, BatchJob>()
    for (const job of this.#system.readJobs(await this.#run(this.#system.jobs))) {
      const label = labelOf(job.name, job.task)
      const other = jobs.get(label)
      if (other === undefined || PRECEDENCE[job.state] > PRECEDENCE[other.state]) jobs.set(label, job)
    }
    return { requestedMs, jobs }
  }

  /** Looks up a finished job in the history. Returns undefined if there is no record. */
  async findInHistory(label: string): Promise<BatchJob | undefined> {
    const { history } = this.#system
    if (history === undefined) return undefined
    try {
      const jobs = history.read(await this.#run(history.find(label.split(TASK_MARK)[0]!)))
      return jobs.find(({ name, task, state }) => labelOf(name, task) === label && state === 'ended')
    } catch {
      // Most history commands fail if they find nothing.
      return undefined
    }
  }

  async refresh(): Promise<Cluster> {
    const outputs: string[] = []
    for (const command of this.#system.cluster) outputs.push(await this.#run(command))
    const cluster = this.#system.readCluster(outputs, this.#target)
    // A cluster that has just restarted may list no hosts yet.
    this.#isSpreadAbove = cluster.hostCores || Infinity
    this.#hostMemoryBytes = cluster.hostMemoryBytes ?? Infinity
    const freeAtMs = cluster.partition !== undefined && cluster.freeCores === 0 ? await this.#forecast() : undefined
    return { ...cluster, ...(freeAtMs !== undefined && { freeAtMs }) }
  }

  /** Lists the GPUs that a unit can get in a partition. */
  async listGpus(partition: string): Promise<readonly GpuGroup[]> {
    const { gpus } = this.#system
    return mostPerHost(gpus.read(await this.#run(gpus.command), partition))
  }

  /** Returns why the batch system would refuse a minimal job for good, if it can tell without running one. */
  async trySubmission(): Promise<string | undefined> {
    const { forecast } = this.#system
    try {
      if (forecast) await this.#run(forecast.ask(this.#target))
      return undefined
    } catch (thrown) {
      const { code, message } = asRoostError(thrown)
      return code === 'BUSY' ? undefined : message
    }
  }

  /** Returns an error that names the commands that are not on the PATH, if there are any. */
  findMissingPrograms(): RoostError | undefined {
    const missing = this.#system.programs.filter((program) => !isOnPath(program))
    return missing.length > 0 ? notOnPath(missing) : undefined
  }

  /** Estimates when a core will be free. The result is advisory, so errors are ignored. */
  async #forecast(): Promise<number | undefined> {
    const { forecast } = this.#system
    try {
      return forecast?.read(await this.#run(forecast.ask(this.#target)))
    } catch {
      return undefined
    }
  }

  /** Runs commands one at a time, to limit the load on the batch system. */
  #run(command: Command): Promise<string> {
    return this.#mutex.run(() => this.#runNow(command))
  }

  async #runNow(command: Command): Promise<string> {
    const { program, arguments: words, emptyMessage, goneMessage, busyMessage, printsToStderr } = command
    const options = {
      env: { ...this.environment, ...command.env },
      timeoutMs: COMMAND_MS_MAX,
      outputBytesMax: OUTPUT_BYTES_MAX,
    }
    const { failure, status, startError, stdout, stderr } = await runProgram(program, words, options)
    if (startError) throw unstartable(program, startError)
    const errorLines = stderr.trim().split('\n')
    const isOnlyGone = status !== undefined && errorLines.every((line) => goneMessage?.test(line))
    if (!failure || isOnlyGone) return printsToStderr ? stderr + stdout : stdout
    const diagnostics = (stderr + stdout).trim().slice(0, ERROR_CHARS_MAX)
    if (emptyMessage?.test(diagnostics)) return ''
    const reason = diagnostics || (status === undefined ? failure : `exited with status ${status}`)
    const isBusy = failure.startsWith('timed out') || busyMessage?.test(stderr + stdout)
    throw new RoostError(isBusy ? 'BUSY' : 'UNIT_FAILED', `${program}: ${reason}`, { certain: false })
  }

  /**
   * The minimal environment for batch commands. They pass it on to jobs, so it must not contain the daemon's other
   * variables.
   */
  get environment(): Readonly<Record<string, string>> {
    const isPassed = (name: string): boolean =>
      PASSED.has(name) || this.#system.variables.some((beginning) => name.startsWith(beginning))
    return Object.fromEntries(Object.entries(process.env).filter(([name]) => isPassed(name))) as Record<string, string>
  }
}

function unstartable(program: string, cause: NodeJS.ErrnoException): RoostError {
  if (cause.code !== 'ENOENT') return new RoostError('UNIT_FAILED', `${program}: ${cause.message}`, { cause })
  return notOnPath([program])
}

function notOnPath(programs: readonly string[]): RoostError {
  const subject = `${programs.join(', ')} ${programs.length === 1 ? 'is' : 'are'}`
  return new RoostError('UNIT_FAILED', `${subject} not on the PATH of the daemon`, {
    hint: "install the batch system's client commands on this machine, and restart the daemon with them on its PATH",
  })
}

const PASSED: ReadonlySet<string> = new Set(['PATH', 'HOME', 'USER', 'LOGNAME', 'TZ', 'LD_LIBRARY_PATH'])

const PRECEDENCE = { ended: 0, queued: 1, running: 2 } as const
