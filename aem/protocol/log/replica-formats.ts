import { announcedFormat, RoostError, type Attributes, type PeerId } from '../../../overlay/index.ts'
import { JOB_FORMAT_ATTRIBUTE, jobFormatOf, JOB_FORMAT, type JobDescription } from '../jobspec/index.ts'
import type { LogHost } from './group.ts'

/**
 * Attributes that the first release's job plugin announces. A node with none of them may simply not have started its
 * plugins yet, so a missing format proves nothing.
 */
const PLUGIN_ATTRIBUTES = ['Volumes', 'Isolation', 'BatchSystem'] as const

/**
 * Keeps jobs of newer formats out of job logs that outdated daemons replicate. Such a daemon could become the controller, and
 * one job that it cannot parse would stop all jobs in the log.
 */
export class ReplicaFormats {
  readonly #nodes: LogHost['nodes']
  readonly #ownJobs: () => readonly JobDescription[]
  /** The newest format in this node's log. */
  #format = 1
  #hasCheckedOwnJobs = false

  /** `ownJobs` lists the jobs in this node's log, which may date from before a restart. */
  constructor(nodes: LogHost['nodes'], ownJobs: () => readonly JobDescription[]) {
    this.#nodes = nodes
    this.#ownJobs = ownJobs
  }

  /** Returns whether a node may not replicate this node's log. It is replaced once an upgraded node is available. */
  isUnfit(peer: PeerId): boolean {
    if (!this.isOutdated(peer, JOB_FORMAT)) return false
    if (!this.#hasCheckedOwnJobs) {
      const jobs = this.#ownJobs()
      this.#hasCheckedOwnJobs = jobs.length > 0
      this.#format = Math.max(this.#format, ...jobs.map(logFormatOf))
    }
    return this.isOutdated(peer, this.#format)
  }

  /** Admits a job to a log with these replicas. Throws `JOB_FIELD_UNSUPPORTED` if one of them cannot read it. */
  admit(description: JobDescription, replicas: readonly PeerId[]): void {
    const format = logFormatOf(description)
    this.#format = Math.max(this.#format, format)
    const names = replicas
      .filter((peer) => this.isOutdated(peer, format))
      .map((peer) => this.#nodes.get(peer)?.name ?? peer)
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

  /** Returns whether a node is known to read a format. */
  reads(peer: PeerId, format: number): boolean {
    return (announcedFormat(this.#nodes.get(peer)?.attributes ?? {}, JOB_FORMAT_ATTRIBUTE) ?? 0) >= format
  }

  /** Returns whether no known node, up or not, is too old for a format. */
  isReadEverywhere(format: number): boolean {
    return !this.#nodes.list().some(({ id }) => this.isOutdated(id, format))
  }

  /** Returns whether a node is known to be unable to read a format. */
  isOutdated(peer: PeerId, format = 2): boolean {
    return lacksFormat(this.#nodes.get(peer)?.attributes ?? {}, format)
  }
}

/** Returns whether a node's attributes show that it cannot read a job format. */
export function lacksFormat(attributes: Attributes, format: number): boolean {
  const announced = attributes[JOB_FORMAT_ATTRIBUTE]
  if (typeof announced === 'number') return announced < format
  return format > 1 && PLUGIN_ATTRIBUTES.some((name) => name in attributes)
}

/** Returns the format that a job needs on its log's replicas. Before 4, host keys are nested too deeply for them. */
function logFormatOf(description: JobDescription): number {
  const hasHostKeys = Object.values(description.stage.logins ?? {}).some(({ hostKeys }) => hostKeys !== undefined)
  return Math.max(jobFormatOf(description), hasHostKeys ? 4 : 1)
}
