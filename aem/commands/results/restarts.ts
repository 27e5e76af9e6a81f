import { isInPlace, type JobEvent } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'

/**
 * Where an attempt takes up the work of those before it:
 * - `beginning`: it has nothing of theirs, so their output is void.
 * - `same-process`: it is the same process, restored as it was when it stopped.
 * - `last-files`: it has the files that they left at their end, and its owner has said that it continues from those.
 * - `unknown`: it has older files, or files that it may or may not use.
 */
export type RestartPoint = 'beginning' | 'same-process' | 'last-files' | 'unknown'

/** Returns whether an event shows that a unit's command has run. */
export function showsRun(event: JobEvent): event is Extract<JobEvent, { type: `unit-${string}` }> {
  if (event.type === 'unit-exited') return event.exit.kind !== 'unstartable'
  return event.type === 'unit-started' || event.type === 'unit-found'
}

/** Derives from the events of a job, or of one array element, what each attempt gets from the earlier ones. */
export class Restarts {
  /** The last attempt that has run, or 0. */
  attempt = 0
  readonly #running = new Set<number>()
  #node: string | undefined
  #saved: 'nothing' | 'earlier' | 'last' = 'nothing'
  /** Whether the units stay frozen after the checkpoint that is being taken. */
  #isLeaving = false
  /** Whether the last copy failed, in which case an attempt on the same node still finds the files. */
  #isUnsaved = false

  /** Returns where the next attempt starts if it runs on `node`. Call it before handling that attempt's events. */
  pointOn(node: string, job: Job['description']): RestartPoint {
    if (!job) return 'unknown'
    if (this.#saved === 'nothing') {
      const sharesFiles = isInPlace(job.stage) || job.mounts?.some(({ isReadOnly }) => !isReadOnly)
      return sharesFiles || (this.#isUnsaved && node === this.#node) ? 'unknown' : 'beginning'
    }
    // Some output of a unit that was lost may never have arrived.
    if (this.#saved === 'earlier' || this.#running.size > 0) return 'unknown'
    if (job.checkpoint?.tool) return 'same-process'
    // A batch script gets its files back by default, whether or not it was written for that.
    return job.checkpoint || job.resume ? 'last-files' : 'unknown'
  }

  handleEvent(event: JobEvent): void {
    if (showsRun(event) && event.attempt > this.attempt) this.#begin(event)
    switch (event.type) {
      case 'unit-started':
        return void this.#running.add(event.unit)
      case 'unit-exited':
        return void this.#running.delete(event.unit)
      case 'checkpointing':
        this.#isLeaving = event.sequel !== undefined
        return
      case 'checkpointed':
        this.#isUnsaved = false
        if (event.note !== undefined) this.#saved = 'earlier'
        else if (event.snapshots && event.bytes === 0) this.#saved = 'nothing'
        else this.#saved = this.#isLeaving || this.#running.size === 0 ? 'last' : 'earlier'
        return
      case 'checkpoint-failed':
        this.#isUnsaved = true
        return this.#outdate()
      case 'retrying':
        if (event.checkpoint !== undefined) this.#outdate()
    }
  }

  #begin({ attempt, node }: { readonly attempt: number; readonly node: string }): void {
    this.attempt = attempt
    this.#node = node
    this.#running.clear()
    this.#outdate()
  }

  #outdate(): void {
    this.#isLeaving = false
    if (this.#saved === 'last') this.#saved = 'earlier'
  }
}
