import { asRoostError, type PeerId, type Plain } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import { elementStateOf, isFinal, viewOf, type JobEvent, type JobView } from '../model/index.ts'
import type { JobStore } from '../ports/index.ts'
import { elementEvents } from './element-log.ts'
import type { LogHost } from './group.ts'
import type { ReplicatedJobLog } from './replicated-log.ts'

/** Copies and removes the files of jobs. A copy first fetches what this node lacks from the log's other replicas. */
export interface InputReplicator {
  /** Copies a job's input files to other nodes. Throws unless a majority then has them. */
  spread(job: JobView, statement: Plain & {}, others: readonly PeerId[]): Promise<void>
  /** Copies a job's folder to other nodes. Throws unless a majority then has it. */
  spreadFolder?(statement: Plain & {}, others: readonly PeerId[]): Promise<void>
  /** Copies a job's checkpoints to other nodes. Throws unless they all have them. */
  spreadCheckpoints?(job: JobView, others: readonly PeerId[]): Promise<void>
  remove(jobId: JobId): Promise<void>
}

interface InputCopierDependencies {
  readonly host: LogHost
  readonly inputs: InputReplicator
  /** The jobs that have yet to move into the log, if it is this node's own. */
  readonly jobLogs?: JobStore
}

/** Gives the replicas of a job log the input files, folders and checkpoints of its jobs. */
export class InputCopier {
  readonly #dependencies: InputCopierDependencies
  /** Which jobs' inputs were copied to which nodes. */
  readonly #copied = new Set<string>()

  constructor(dependencies: InputCopierDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Copies the inputs of unfinished jobs, by default all, to other replicas, which need them after a failover. Skips
   * recent copies.
   */
  async copy(
    jobLog: ReplicatedJobLog | undefined,
    others: readonly PeerId[],
    jobIds?: readonly JobId[],
  ): Promise<void> {
    const { host, inputs } = this.#dependencies
    if (others.length === 0) return
    await this.#forEachUnfinished(jobLog, jobIds, async (view, [first]) => {
      const key = [view.id, ...others].join(' ')
      if (first?.type !== 'submitted' || this.#copied.has(key)) return
      if (view.description.stage.snapshot && !view.description.checkpoint?.from)
        await inputs.spreadFolder?.(first.statement!, others)
      if (view.inputs.length === 0) return
      await inputs.spread(view, first.statement!, others)
      host.log.info({ job: view.id }, 'replicated input files')
      this.#copied.add(key)
    })
  }

  /** Copies the checkpoints of unfinished jobs and elements to other replicas. Saved files follow a log by themselves. */
  async copyCheckpoints(jobLog: ReplicatedJobLog | undefined, others: readonly PeerId[]): Promise<void> {
    await this.#forEachUnfinished(jobLog, undefined, async (view, events) => {
      if (!view.description.checkpoint) return
      for (const job of view.array ? checkpointedElements(view.array, events) : [view])
        await this.#dependencies.inputs.spreadCheckpoints?.(job, others)
    })
  }

  /** Throws the first error. Unless the receivers are at fault, it first visits the other jobs. */
  async #forEachUnfinished(
    jobLog: ReplicatedJobLog | undefined,
    jobIds: readonly JobId[] | undefined,
    visit: (view: JobView, events: readonly JobEvent[]) => Promise<void>,
  ): Promise<void> {
    const { jobLogs } = this.#dependencies
    const errors: unknown[] = []
    for (const id of jobIds ?? new Set([...((await jobLogs?.list()) ?? []), ...(jobLog?.jobs() ?? [])])) {
      const log = jobLog?.log(id, 1) ?? []
      const events = log.length > 0 || !jobLogs ? log : await jobLogs.read(id, 1)
      const view = viewOf(events)
      try {
        if (view && !isFinal(view.state)) await visit(view, events)
      } catch (thrown) {
        errors.push(thrown)
        if (['GROUP_UNREACHABLE', 'CANCELLED'].includes(asRoostError(thrown).code)) break
      }
    }
    if (errors.length > 0) throw errors[0]
  }

  /** Forgets the recent copies, so that `copy` makes them again. */
  reset(): void {
    this.#copied.clear()
  }
}

/** Returns the unfinished elements of an array that have a checkpoint. */
function checkpointedElements(array: NonNullable<JobView['array']>, events: readonly JobEvent[]): JobView[] {
  const logged = events.flatMap((event) => (event.type === 'elements' ? event.events : []))
  const elements = new Set(logged.flatMap(({ element, event }) => (event.type === 'checkpointed' ? element : [])))
  return [...elements]
    .filter((element) => !isFinal(elementStateOf(array, element) ?? 'done'))
    .map((element) => viewOf(elementEvents(events, element))!)
}
