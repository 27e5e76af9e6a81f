import { runTask, type CallEnv } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import { isFinal, type JobView } from '../model/index.ts'
import { LOG_GROUP_KIND, type LogHost, type ControllerHost, type LogGroupClient } from './group.ts'
import type { InterimJobs } from './interim-jobs.ts'
import type { LocalJobStore } from './local-store.ts'
import { OrphanedLog } from './orphaned-log.ts'
import type { OwnLogGroup } from './own-group.ts'
import type { ReplicatedJobLog } from './replicated-log.ts'

/** The interval of group maintenance. `LEADER_CHECK_MS` is the interval of the check for a premature leader change. */
const MAINTENANCE_MS = 10_000
const LEADER_CHECK_MS = 1_000

interface LogMaintenanceDependencies {
  readonly host: LogHost
  readonly agent: ControllerHost
  readonly localJobs: LocalJobStore
  readonly ownName: string
  readonly ownGroup: OwnLogGroup
  readonly logs: Map<string, ReplicatedJobLog>
  readonly interim: InterimJobs
  readonly expired: (ended: readonly JobView[]) => readonly JobId[]
  readonly client: (name: string) => LogGroupClient
  /** Stops controlling this node's own log, so that it is claimed again. */
  readonly releaseOwn: () => void
  readonly createIfNeeded: () => void
  readonly logError: (name: string, thrown: unknown) => void
}

/** Periodically repairs the membership and leadership of job log groups, and removes expired jobs. */
export class LogMaintenance {
  readonly #dependencies: LogMaintenanceDependencies
  readonly #ownGroup: OwnLogGroup
  /** The logs of other origins that this node leads. */
  readonly #orphans = new Map<string, OrphanedLog>()
  /** The logs of other origins whose membership this node is changing. */
  readonly #changing = new Set<string>()

  constructor(dependencies: LogMaintenanceDependencies) {
    this.#dependencies = dependencies
    this.#ownGroup = dependencies.ownGroup
  }

  run(env: Pick<CallEnv<never, never>, 'sleep'>): Promise<void> {
    const { runtime, log } = this.#dependencies.host
    const options = { name: 'job log replication', intervalMs: LEADER_CHECK_MS, keepsPace: true, isQuiet: true }
    let look = 0
    return runTask({ runtime, log, sleep: (delayMs) => env.sleep(delayMs) }, options, async () => {
      look++
      const isDue = look % (MAINTENANCE_MS / LEADER_CHECK_MS) === 0
      this.#maintainOrphans(isDue)
      if (this.#ownGroup.isShared && !this.#dependencies.localJobs.isClosed) await this.#leaveLocalStore()
      await this.#takeOwnLog()
      return isDue || this.#ownGroup.hasRetiringMember ? this.#maintainOnce() : 'idle'
    })
  }

  /** Hands over to a replicated log that was created after the backup from which this node has been restored. */
  async #leaveLocalStore(): Promise<void> {
    const { agent, host, localJobs, interim } = this.#dependencies
    await localJobs.close()
    this.#dependencies.releaseOwn()
    agent.yield(host.self)
    if ((await localJobs.list()).length > 0) await interim.open()
  }

  /** Claims this node's log again if local jobs have to move into it. */
  async #takeOwnLog(): Promise<void> {
    const { agent, host } = this.#dependencies
    const { role, leader } = this.#ownGroup.group ?? {}
    const hasInterim = agent.interim === 'running'
    if (hasInterim && agent.leaderships.some(({ origin }) => origin === host.self)) this.#dependencies.releaseOwn()
    if (this.#ownGroup.hasWrongLeader || (hasInterim && role === 'follower' && leader !== undefined))
      await this.#ownGroup.reclaimLeadership()
  }

  #maintainOrphans(isDue: boolean): void {
    const { host, ownName, logs, client, logError } = this.#dependencies
    const led = host.groups
      .list()
      .flatMap(({ kind, name, role }) => (kind === LOG_GROUP_KIND && role === 'leader' && name !== ownName ? name : []))
    for (const [name, { jobLog }] of this.#orphans)
      if (!led.includes(name) || jobLog !== logs.get(name)) this.#orphans.delete(name)
    for (const name of led) {
      const jobLog = logs.get(name)
      if (!jobLog?.head || this.#changing.has(name)) continue
      const orphan = this.#orphans.get(name) ?? new OrphanedLog(this.#dependencies, name, jobLog, client(name))
      this.#orphans.set(name, orphan)
      this.#changing.add(name)
      void orphan
        .maintain(isDue)
        .catch((thrown: unknown) => logError(name, thrown))
        .finally(() => this.#changing.delete(name))
    }
  }

  async #maintainOnce(): Promise<void> {
    this.#forgetRemovedLogs()
    if (this.#ownGroup.isCreated) await this.#ownGroup.repair()
    else this.#dependencies.createIfNeeded()
    await this.#forgetOld()
  }

  /** Drops the logs whose groups have removed this node. Their jobs would seem to run for ever, and pin their folders. */
  #forgetRemovedLogs(): void {
    const { host, ownName, logs } = this.#dependencies
    const open = new Set(host.groups.list().flatMap(({ kind, name }) => (kind === LOG_GROUP_KIND ? name : [])))
    for (const name of logs.keys()) if (name !== ownName && !open.has(name)) logs.delete(name)
  }

  /** Removes expired jobs from every replicated log that this node leads. */
  async #forgetOld(): Promise<void> {
    const { agent, expired } = this.#dependencies
    for (const { origin, delegation } of agent.leaderships) {
      if (!delegation) continue
      const ended = agent.views().filter((view) => view.controller === origin && isFinal(view.state))
      await Promise.all(expired(ended).map((jobId) => agent.forget(jobId)))
    }
  }
}
