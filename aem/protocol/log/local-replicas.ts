import { replicasOf, splitGroupId, type GroupState, type PeerId } from '../../../overlay/index.ts'
import { isJobId, parseElementId, submittedIdOf, type JobId } from '../base/index.ts'
import { viewOf, applyEvent, delegatesOf, leasedViewOf, type JobEvent, type JobView } from '../model/index.ts'
import { elementEvents } from './element-log.ts'
import { logGroupNameOf, LOG_GROUP_KIND, withoutAbsentStandbys, type LogHost } from './group.ts'
import { ReplicatedJobLog } from './replicated-log.ts'

/** Everything that this node has of a job log, including what a replica without a leader cannot apply. */
export interface StoredLog {
  /** The id of its replica group. */
  readonly id: string
  readonly origin: PeerId
  readonly voters: readonly PeerId[]
  readonly log: Pick<ReplicatedJobLog, 'jobs' | 'log'>
}

/** Answers queries from the job log replicas on this node, without contacting their leaders. */
export class LocalReplicas {
  /** The replicas by group name. */
  protected readonly logs = new Map<string, ReplicatedJobLog>()
  readonly #host: LogHost
  /** The latest known state of arrays, by their first event. */
  readonly #replayed = new WeakMap<JobEvent, { readonly view: JobView; readonly last: JobEvent }>()

  constructor(host: LogHost) {
    this.#host = host
  }

  /** Returns a job's state from a local replica, which may lag behind the leader. */
  view(jobId: JobId): JobView | undefined {
    const element = parseElementId(jobId)?.element
    for (const jobLog of this.logs.values()) {
      const log = jobLog.log(submittedIdOf(jobId), 1)
      if (log.length === 0) continue
      if (element === undefined) return this.#replay(log)
      return leasedViewOf(this.#replay(log), element) ?? viewOf(elementEvents(log, element))
    }
    return undefined
  }

  /** Returns this node's job logs for display. Their last events may not be committed, so never act on them. */
  async stored(): Promise<StoredLog[]> {
    const { groups } = this.#host
    const stored: StoredLog[] = []
    for (const { id, kind, name, configuration } of groups.list()) {
      const log = kind === LOG_GROUP_KIND && (await groups.stale?.serviceOf(kind, name))
      if (log instanceof ReplicatedJobLog && log.head && this.nameOf(log.head.mandate.home) === name)
        stored.push({ id, origin: log.head.mandate.home, voters: configuration.voters.map(({ peer }) => peer), log })
    }
    return stored
  }

  /** Derives a job's state. For an array, whose log can be long, it continues from the previous call. */
  #replay(log: readonly JobEvent[]): JobView {
    const known = this.#replayed.get(log[0]!)
    // The last append may have been overwritten since.
    const before = known && log[known.last.number - 1] === known.last ? known.view : undefined
    const view = log.slice(before?.logLength ?? before?.lastNumber).reduce(applyEvent, before)!
    if (view.array) this.#replayed.set(log[0]!, { view, last: log.at(-1)! })
    return view
  }

  /** Returns a job's events from a local replica, which may lag behind the leader. */
  events(jobId: JobId, fromNumber: number, count?: number): readonly JobEvent[] {
    return [...this.logs.values()].flatMap((jobLog) => jobLog.log(jobId, fromNumber, count))
  }

  /** Returns the job ids with this prefix in this node's replicas. */
  ids(prefix: string): readonly JobId[] {
    const applied = [...this.logs.values()].flatMap((jobLog) => jobLog.jobs())
    return [...new Set([...applied, ...this.unappliedIds()].filter((id) => id.startsWith(prefix)))]
  }

  /** Returns the jobs in entries that are not applied yet. If a leader fails just after a submission, it is only there. */
  protected unappliedIds(): JobId[] {
    const { stale } = this.#host.groups
    const commands = [...this.logs.keys()].flatMap((name) => stale?.unappliedOf(LOG_GROUP_KIND, name) ?? [])
    return commands.flatMap((command) => {
      const jobId = (command as { jobId?: unknown } | null)?.jobId
      return typeof jobId === 'string' && isJobId(jobId) ? [jobId] : []
    })
  }

  /** Whether this node has no job log replica at all. */
  get isEmpty(): boolean {
    return !this.#host.groups.list().some(({ kind }) => kind === LOG_GROUP_KIND)
  }

  /** The origin and the current replicas of each log whose delegation names this node, including its own. */
  get kept(): readonly { readonly home: PeerId; readonly holders: readonly PeerId[] }[] {
    const { self } = this.#host
    return [...this.logs.values()].flatMap(({ head }) => {
      const holders = delegatesOf(head?.mandate)
      return head && holders.includes(self) ? { home: head.mandate.home, holders } : []
    })
  }

  /** Returns the nodes that may lead an origin's log. Empty if this node has no replica of it. */
  replicasOf(origin: PeerId): readonly PeerId[] {
    return this.#remainingReplicasOf(origin) ?? delegatesOf(this.logs.get(this.nameOf(origin))?.head?.mandate)
  }

  /** Returns the voters and standbys of an origin's group. Empty if this node has no replica of it. */
  currentReplicasOf(origin: PeerId): readonly PeerId[] {
    return replicasOf(this.groupOf(origin)?.configuration)
  }

  /** Returns the replicas of which a majority must store a job's data. Standbys that are away are left out. */
  activeReplicasOf(origin: PeerId): readonly PeerId[] {
    return withoutAbsentStandbys(this.replicasOf(origin), this.groupOf(origin), this.#host)
  }

  /** Returns the members of a group whose delegation may be out of date, because of a rebuild or a retirement. */
  #remainingReplicasOf(origin: PeerId): readonly PeerId[] | undefined {
    const group = this.groupOf(origin)
    const head = group && this.logs.get(group.name)?.head
    if (!head) return undefined
    const delegates = delegatesOf(head.mandate)
    const retiring = this.#host.groups.recovery?.retiring
    const isAffected = splitGroupId(group.id).isRebuilt || delegates.some((peer) => retiring?.has(peer))
    return isAffected ? replicasOf(group.configuration) : undefined
  }

  protected groupOf(origin: PeerId): GroupState | undefined {
    const name = this.nameOf(origin)
    return this.#host.groups.list().find((one) => one.kind === LOG_GROUP_KIND && one.name === name)
  }

  protected nameOf(origin: PeerId): string {
    return logGroupNameOf(origin, this.#host.runtime.crypto)
  }
}
