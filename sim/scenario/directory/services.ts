/**
 * The jobs and applications that users look for. Scheduling and Raft do not run: a job log gets a new controller, and an
 * application a new node, a fixed time after losing the old one. The directory learns of that only as it would in a daemon.
 */
import type { JobEvent } from '../../../aem/protocol/index.ts'
import type { Rng } from '../../../overlay/env/index.ts'
import type { DirectoryGrid, Member } from './grid.ts'
import type { Job, JobLog } from './testbed.ts'

const NODES_PER_LOG = 20
const NODES_PER_APPLICATION = 10
const REPLICA_COUNT = 3
export const FAILOVER_MS = 10_000
const JOB_ID_CHARS = 26
const JOB_ID_ALPHABET = '0123456789abcdefghjkmnpqrstvwxyz'

export interface Application {
  readonly name: string
  publisher: Member | undefined
  /** Whether the publisher's call has returned, with or without an error. */
  isPublished: boolean
}

export class Services {
  readonly applications: readonly Application[]
  failoversCount: number = 0
  readonly #grid: DirectoryGrid
  readonly #rng: Rng
  /** Each job log, with the runs of the machines that store it. The first is or was its controller. */
  readonly #logs = new Map<JobLog, Member[]>()
  readonly #logsCount: number
  #foundedCount = 0

  constructor(grid: DirectoryGrid, rng: Rng) {
    this.#grid = grid
    this.#rng = rng
    this.#logsCount = Math.ceil(grid.upCount / NODES_PER_LOG)
    this.applications = Array.from({ length: Math.ceil(grid.upCount / NODES_PER_APPLICATION) }, (_, index) => ({
      name: `application-${index}`,
      publisher: undefined,
      isPublished: false,
    }))
  }

  /** Starts whatever is missing, and replaces lost machines. Call it at every step. */
  maintain(): void {
    if (this.#logs.size < this.#logsCount) this.#addLog()
    for (const [log, members] of this.#logs) this.#repair(log, members)
    const unplaced = this.applications.find(({ publisher }) => publisher === undefined || this.#isOverdue(publisher))
    if (unplaced !== undefined) this.#place(unplaced)
  }

  /** Submits a job to a random controller. */
  submitAny(): void {
    const logs = [...this.#logs.keys()].filter(({ controller }) => controller !== undefined)
    if (logs.length > 0) this.#submit(logs[this.#rng.below(logs.length)]!)
  }

  /** Logs and publishes a job's next event, if the job has a controller. */
  emit(job: Job): JobEvent | undefined {
    const controller = this.#grid.member(job.log.controller)
    if (controller === undefined) return undefined
    const event: JobEvent = { type: 'delayed', reason: 'simulated', number: job.events.length + 1, atMs: 0 }
    job.events.push(event)
    void controller.node.publishEvent(job.id, event)
    return event
  }

  #addLog(): void {
    const first = this.#grid.drawMember()
    if (first === undefined) return
    const log: JobLog = { name: `user-${this.#foundedCount++}`, controller: first.id, replicas: [], epoch: 1 }
    this.#fill(log, [first])
    this.#submit(log)
  }

  #submit(log: JobLog): void {
    const id = Array.from({ length: JOB_ID_CHARS }, () => JOB_ID_ALPHABET[this.#rng.below(JOB_ID_ALPHABET.length)])
    const job: Job = { id: id.join(''), log, submittedMs: this.#grid.nowMs, events: [] }
    this.#grid.jobs.set(job.id, job)
    this.#grid.member(log.controller)?.node.submitJob(job)
    this.emit(job)
  }

  #repair(log: JobLog, members: readonly Member[]): void {
    const controller = members[0]!
    const live = members.filter(({ endedMs }) => endedMs === Infinity)
    if (live[0] !== controller) log.controller = undefined
    if (live.length === 0) {
      this.#logs.delete(log)
      for (const job of this.#grid.jobs.values()) if (job.log === log) this.#grid.jobs.delete(job.id)
    } else if (this.#isOverdue(controller)) {
      this.failoversCount++
      log.controller = live[0]!.id
      log.epoch++
      this.#fill(log, live)
    } else if (live[0] === controller && members.some((member) => this.#isOverdue(member))) this.#fill(log, live)
  }

  #fill(log: JobLog, live: readonly Member[]): void {
    const members = [...live]
    while (members.length < REPLICA_COUNT) {
      const added = this.#grid.drawMember(...members.map(({ id }) => id))
      if (added === undefined) break
      added.node.storeJobs()
      members.push(added)
    }
    log.replicas = members.map(({ id }) => id)
    this.#logs.set(log, members)
  }

  #place(application: Application): void {
    const publisher = this.#grid.drawMember()
    if (publisher === undefined) return
    application.publisher = publisher
    application.isPublished = false
    const onReturn = (): void => {
      if (application.publisher === publisher) application.isPublished = true
    }
    // After an error the node keeps trying, and the lookups show whether it succeeds.
    publisher.node.publishApplication(application.name).then(onReturn, onReturn)
  }

  #isOverdue({ endedMs }: Member): boolean {
    return this.#grid.nowMs - endedMs >= FAILOVER_MS
  }
}
