import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { JOB_FORMAT_ATTRIBUTE, needsFormat2, type JobDescription } from '../jobspec/index.ts'
import type { LogHost } from './group.ts'

/**
 * Attributes that the first release's job plugin announces. A node with none of them may simply not have started its
 * plugins yet, so a missing format proves nothing.
 */
const PLUGIN_ATTRIBUTES = ['Volumes', 'Isolation', 'BatchSystem'] as const

/**
 * Keeps jobs of format 2 out of job logs that outdated daemons replicate. Such a daemon could become the controller, and
 * one job that it cannot parse would stop all jobs in the log.
 */
export class ReplicaFormats {
  readonly #nodes: LogHost['nodes']
  readonly #ownJobs: () => readonly JobDescription[]
  #usesFormat2 = false
  #hasCheckedOwnJobs = false

  /** `ownJobs` lists the jobs in this node's log, which may date from before a restart. */
  constructor(nodes: LogHost['nodes'], ownJobs: () => readonly JobDescription[]) {
    this.#nodes = nodes
    this.#ownJobs = ownJobs
  }

  /** Returns whether a node may not replicate this node's log. It is replaced once an upgraded node is available. */
  isUnfit(peer: PeerId): boolean {
    if (!this.isOutdated(peer)) return false
    if (!this.#usesFormat2 && !this.#hasCheckedOwnJobs) {
      const jobs = this.#ownJobs()
      this.#hasCheckedOwnJobs = jobs.length > 0
      this.#usesFormat2 = jobs.some(needsFormat2)
    }
    return this.#usesFormat2
  }

  /** Admits a job to a log with these replicas. Throws `JOB_FIELD_UNSUPPORTED` if one of them cannot read it. */
  admit(description: JobDescription, replicas: readonly PeerId[]): void {
    if (!needsFormat2(description)) return
    this.#usesFormat2 = true
    const names = replicas.filter((peer) => this.isOutdated(peer)).map((peer) => this.#nodes.get(peer)?.name ?? peer)
    if (names.length === 0) return
    throw new RoostError(
      'JOB_FIELD_UNSUPPORTED',
      `this job needs a newer version of roost on the replicas of this node's job log: ${names.toSorted().join(', ')}`,
      {
        certain: true,
        hint: 'upgrade them; if the grid has other upgraded machines, the replicas are moving there, so try again in a minute. A batch script with the line `#ROOST batch: false` runs as in the older version',
      },
    )
  }

  isOutdated(peer: PeerId): boolean {
    const { attributes = {} } = this.#nodes.get(peer) ?? {}
    return !(JOB_FORMAT_ATTRIBUTE in attributes) && PLUGIN_ATTRIBUTES.some((name) => name in attributes)
  }
}
