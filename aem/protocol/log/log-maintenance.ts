import { changeReplicas, ReplicaPlacement, runTask, type CallEnv, type PeerId } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import { isFinal, type JobView } from '../model/index.ts'
import { LOG_GROUP_KIND, type LogHost, type ControllerHost, type LogGroupClient } from './group.ts'
import type { InputCopier } from './input-copier.ts'
import type { InterimJobs } from './interim-jobs.ts'
import type { LocalJobStore } from './local-store.ts'
import { nextOrphanChange } from './orphaned-log.ts'
import type { OwnLogGroup } from './own-group.ts'
import type { ReplicaFormats } from './replica-formats.ts'
import type { ReplicatedJobLog } from './replicated-log.ts'

const CHANGE_MS = 10_000
/** The interval of group maintenance. `LEADER_CHECK_MS` is the interval of the check for a premature leader change. */
const MAINTENANCE_MS = 10_000
const LEADER_CHECK_MS = 1_000

interface LogMaintenanceDependencies {
  readonly host: LogHost
  readonly agent: ControllerHost
  readonly localJobs: LocalJobStore
  readonly ownName: string
  readonly ownGroup: OwnLogGroup
  readonly logs: ReadonlyMap<string, ReplicatedJobLog>
  readonly formats: ReplicaFormats
  readonly interim: InterimJobs
  readonly inputCopier: InputCopier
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
  readonly #orphanPlacement: ReplicaPlacement
  /** The logs of other origins whose membership this node is changing. */
  readonly #changing = new Set<string>()

  constructor(dependencies: LogMaintenanceDependencies) {
    this.#dependencies = dependencies
    this.#ownGroup = dependencies.ownGroup
    this.#orphanPlacement = new ReplicaPlacement(LOG_GROUP_KIND, dependencies.host)
  }

  run(env: Pick<CallEnv<never, never>, 'sleep'>): Promise<void> {
    const { runtime, log } = this.#dependencies.host
    const options = { name: 'job log replication', intervalMs: LEADER_CHECK_MS, keepsPace: true, isQuiet: true }
    let look = 0
    return runTask({ runtime, log, sleep: (delayMs) => env.sleep(delayMs) }, options, async () => {
      look++
      this.#maintainOrphans()
      if (this.#ownGroup.isShared && !this.#dependencies.localJobs.isClosed) await this.#leaveLocalStore()
      await this.#takeOwnLog()
      const isDue = look % (MAINTENANCE_MS / LEADER_CHECK_MS) === 0 || this.#ownGroup.hasRetiringMember
      return isDue ? this.#maintainOnce() : 'idle'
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

  #maintainOrphans(): void {
    const { host, ownName, logs, formats, client, logError } = this.#dependencies
    for (const group of host.groups.list()) {
      const { kind, name, role } = group
      const jobLog = kind === LOG_GROUP_KIND && role === 'leader' && name !== ownName && logs.get(name)
      if (!jobLog || this.#changing.has(name)) continue
      const isOutdated = (peer: PeerId): boolean => formats.isOutdated(peer, Math.max(2, jobLog.format))
      this.#changing.add(name)
      void nextOrphanChange(host, this.#orphanPlacement, group, jobLog, isOutdated)
        .then((change) => change && changeReplicas(client(name), change, CHANGE_MS))
        .catch((thrown: unknown) => logError(name, thrown))
        .finally(() => this.#changing.delete(name))
    }
  }

  async #maintainOnce(): Promise<void> {
    if (this.#ownGroup.isCreated) {
      await this.#ownGroup.repair()
      this.#dependencies.inputCopier.reset()
    } else this.#dependencies.createIfNeeded()
    await this.#forgetOld()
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
