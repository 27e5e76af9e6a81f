import { randomBytes } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { statSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { asRoostError, RoostError, Semaphore } from '../../../overlay/index.ts'
import { readDescription } from '../../protocol/index.ts'
import { executorJob } from './executor-job.ts'
import { locationOf } from './storage.ts'
import { containerPath, invalidTask, parseTask, type Task, type TaskRecord } from './task.ts'
import { TaskRun, type RunDependencies } from './task-run.ts'

/** The limits on the unfinished tasks, which are held in memory. */
const ACTIVE_COUNT_MAX = 10_000
const ACTIVE_CHARS_MAX = 256 * 1024 ** 2
/** How long a cancellation waits for its task to end. Clients of TES 1.0 reject the state CANCELING. */
const CANCEL_WAIT_MS = 8_000
/** The pause before a task continues after the store has failed, as on a full disk. */
const STORE_RETRY_MS = 5_000

/** Accepts tasks and runs the unfinished ones. */
export class Tasks {
  readonly #parts: RunDependencies
  readonly #active = new Map<string, { readonly run: TaskRun; readonly ended: Promise<void> }>()
  #activeChars = 0

  constructor(parts: Omit<RunDependencies, 'slots'>) {
    setMaxListeners(0, parts.context.signal)
    const slots = { submissions: new Semaphore(4), polls: new Semaphore(4), transfers: new Semaphore(4) }
    this.#parts = { ...parts, slots }
  }

  /** Continues the tasks that an earlier server has left unfinished. */
  resume(): void {
    for (const record of this.#parts.store.unfinished()) this.#start(record)
  }

  /** Validates, stores and starts a task. Returns its id. */
  create(json: string): string {
    const { store, files, context } = this.#parts
    if (this.#active.size >= ACTIVE_COUNT_MAX || this.#activeChars >= ACTIVE_CHARS_MAX)
      throw new RoostError('BUSY', `${this.#active.size} tasks are unfinished`, { hint: 'wait until some have ended' })
    const { task, warnings } = parseTask(json)
    const id = randomBytes(10).toString('hex')
    const log = { logs: [], outputs: [], system_logs: warnings }
    const record: TaskRecord = { id, task, createdMs: Date.now(), state: 'QUEUED', jobs: [], isSubmitting: false, log }
    this.#checkFiles(task)
    for (const [index, executor] of task.executors.entries()) {
      const { raw } = executorJob(record, executor, files)
      try {
        readDescription(raw)
      } catch (thrown) {
        throw invalidTask(`the job for executors.${index}`, asRoostError(thrown).message)
      }
    }
    store.add(record)
    for (const warning of warnings) context.output.progress(`task ${id}: ${warning}`)
    this.#start(record)
    return id
  }

  /** Cancels a task unless it has ended. Throws `JOB_NOT_FOUND` if there is no such task. */
  async cancel(id: string): Promise<void> {
    const active = this.#active.get(this.#parts.store.get(id).id)
    active?.run.cancel()
    await Promise.race([active?.ended, sleep(CANCEL_WAIT_MS, undefined, { ref: false })])
  }

  /** Waits until the runs have noticed the interrupt. Returns the number of unfinished tasks. */
  async stop(): Promise<number> {
    await Promise.all(Array.from(this.#active.values(), ({ ended }) => ended))
    return this.#parts.store.unfinished().length
  }

  /** Checks the locations, and fills in the types that are known already. */
  #checkFiles({ inputs = [], outputs = [] }: Task): void {
    const { files } = this.#parts
    const sources = new Map<string, string | undefined>()
    for (const input of inputs) {
      const [path, source] = [containerPath(input.path), input.content || input.url]
      if (sources.has(path) && sources.get(path) !== source)
        throw invalidTask('inputs', `two different ones have the path ${path}`)
      sources.set(path, source)
      const location = !input.content && input.url ? locationOf(input.url) : undefined
      const isDirectory = location?.type === 'local' && statSync(files.checkInput(location.path)).isDirectory()
      if (location?.type !== 'volume') input.type ??= isDirectory ? 'DIRECTORY' : 'FILE'
      if (location?.type === 'web' && input.type === 'DIRECTORY')
        throw invalidTask(path, 'a directory cannot be fetched over HTTP')
    }
    for (const location of outputs.map(({ url }) => locationOf(url)))
      if (location.type === 'local') files.check(location.path)
  }

  #start(record: TaskRecord): void {
    const { output, signal } = this.#parts.context
    const [run, chars] = [new TaskRun(record, this.#parts), JSON.stringify(record.task).length]
    const finish = (): Promise<void> =>
      run.run().catch((thrown: unknown) => {
        output.progress(`task ${record.id}: cannot store its state: ${asRoostError(thrown).message}`)
        return sleep(STORE_RETRY_MS, undefined, { signal }).then(finish, () => {})
      })
    const ended = finish().then(() => {
      this.#active.delete(record.id)
      this.#activeChars -= chars
    })
    this.#active.set(record.id, { run, ended })
    this.#activeChars += chars
  }
}
