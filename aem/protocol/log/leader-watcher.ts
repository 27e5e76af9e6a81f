import { asRoostError, type CallEnv, type PeerId } from '../../../overlay/index.ts'
import type { JobStore, Leadership } from '../ports/index.ts'
import type { ControllerHost } from './group.ts'
import type { ReplicatedJobLog } from './replicated-log.ts'
import { LOG_REQUEST_MS, ReplicatedJobStore, type LogClient } from './replicated-store.ts'

/**
 * How often a node checks which job log groups it leads. A shorter interval fails over sooner, but wakes more often.
 */
const LEADER_POLL_MS = 250

/** The state of one job log replica on this node. */
export interface LogReplica {
  readonly name: string
  readonly isLeader: boolean
  /** Undefined until the replica knows its origin. */
  readonly jobLog: ReplicatedJobLog | undefined
  readonly client: LogClient
  /** Whether this node would lead without a delegation, because the origin has been retired. */
  readonly adopts?: boolean
}

export interface LeaderCallbacks {
  /** Returns `Leadership.replicas`. */
  readonly replicasOf?: (origin: PeerId) => readonly PeerId[] | undefined
  readonly onError: (jobLog: string, error: unknown) => void
  /** Runs after this node has claimed a log, and before its controller starts. */
  readonly onTaken?: (origin: PeerId, store: JobStore) => Promise<void>
}

/**
 * Runs a controller for every job log group that this node leads. On winning an election, it claims the log under a new
 * epoch and resumes the jobs. On losing leadership, it stops the controller. The epoch fences a leader that has not
 * noticed its replacement.
 */
export class LeaderWatcher {
  readonly #agent: ControllerHost
  readonly #replicas: () => readonly LogReplica[]
  readonly #actions: LeaderCallbacks
  /** The logs that this node has claimed or is claiming. */
  readonly #held = new Map<string, LeaderTerm>()
  /** The previous leader of each log being claimed. After a lost reply, the log itself already names this node. */
  readonly #takenFrom = new Map<string, PeerId>()

  constructor(agent: ControllerHost, replicas: () => readonly LogReplica[], actions: LeaderCallbacks) {
    this.#agent = agent
    this.#replicas = replicas
    this.#actions = actions
  }

  /** Polls until the protocol stops, then rejects with `CANCELLED`. */
  async run(env: Pick<CallEnv<never, never>, 'sleep'>): Promise<void> {
    for (;;) {
      this.look()
      await env.sleep(LEADER_POLL_MS)
    }
  }

  look(): void {
    const led = this.#replicas().filter(({ isLeader, jobLog }) => isLeader && jobLog !== undefined)
    for (const [name, term] of this.#held) {
      const { epoch = Infinity } = term
      const replica = led.find((one) => one.name === name)
      // Another node may have led between two polls. This controller would not know what it wrote.
      if (!replica || replica.jobLog!.head!.epoch > epoch) this.#release(name, term)
    }
    for (const name of this.#takenFrom.keys()) if (!led.some((one) => one.name === name)) this.#takenFrom.delete(name)
    for (const replica of led) {
      if (this.#held.has(replica.name)) continue
      const term: LeaderTerm = {}
      this.#held.set(replica.name, term)
      this.#take(replica, term).catch((thrown: unknown) => {
        this.#release(replica.name, term)
        if (asRoostError(thrown).code !== 'CANCELLED') this.#actions.onError(replica.name, thrown)
      })
    }
  }

  /** Stops the controller of a log. If this node still leads the group, the next look claims the log again. */
  release(name: string): void {
    const term = this.#held.get(name)
    if (term) this.#release(name, term)
  }

  async #take({ name, jobLog, client, adopts }: LogReplica, term: LeaderTerm): Promise<void> {
    const before = this.#takenFrom.get(name) ?? jobLog!.head!.holder
    if (before !== undefined) this.#takenFrom.set(name, before)
    const { epoch, holder: leader } = await client.execute(
      { type: 'lead', ...(adopts && { adopts }) },
      { timeoutMs: LOG_REQUEST_MS },
    )
    const { home: origin } = jobLog!.head!.mandate
    if (this.#held.get(name) !== term) return
    term.home = origin
    term.epoch = epoch
    const onSuperseded = (): void => this.#release(name, term)
    const store = new ReplicatedJobStore(jobLog!, client, { epoch, onSuperseded })
    await this.#actions.onTaken?.(origin, store)
    const { replicasOf } = this.#actions
    const leadership: Leadership = {
      origin,
      epoch,
      predecessor: before === leader ? undefined : before,
      get replicas() {
        return replicasOf?.(origin)
      },
      // A getter, because the delegation changes whenever a replica is replaced.
      get delegation() {
        return jobLog!.head!.mandate
      },
    }
    if (this.#held.get(name) !== term) return
    await this.#agent.lead(leadership, store)
    this.#takenFrom.delete(name)
  }

  /** Stops the controller, unless this term has already ended. */
  #release(name: string, term: LeaderTerm): void {
    if (this.#held.get(name) !== term) return
    this.#held.delete(name)
    if (term.home !== undefined) this.#agent.yield(term.home)
  }
}

/** One period of leading a log. Both fields are set once the claim has succeeded. */
interface LeaderTerm {
  home?: string
  epoch?: number
}
