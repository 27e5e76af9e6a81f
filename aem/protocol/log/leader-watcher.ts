import { asRoostError, type CallEnv, type PeerId } from '../../../overlay/index.ts'
import type { JobStore, Leadership } from '../ports/index.ts'
import type { ControllerHost } from './group.ts'
import type { ReplicatedJobLog } from './replicated-log.ts'
import { LOG_REQUEST_MS, ReplicatedJobStore, type LogClient } from './replicated-store.ts'

/** How soon a node sees that it leads a board's group, or does not any more. Shorter takes over sooner, and looks more often. */
export const LEADER_POLL_MS = 250

/** A board that this node has a replica of, as its group stands. */
export interface LogReplica {
  readonly name: string
  readonly isLeader: boolean
  /** Undefined before the replica knows whose board it is. */
  readonly jobLog: ReplicatedJobLog | undefined
  readonly client: LogClient
}

export interface LeaderCallbacks {
  readonly onError: (jobLog: string, error: unknown) => void
  /** What is to be done before the jobs on a board are taken up. */
  readonly onTaken?: (origin: PeerId, store: JobStore) => Promise<void>
}

/**
 * Has this node control the jobs of every board whose group it leads: when the group chooses it, it takes the board under a new epoch
 * and goes on with the jobs that stand there; when another leads, it lets go. Whoever leads without knowing better is stopped by the
 * epoch alone.
 */
export class LeaderWatcher {
  readonly #agent: ControllerHost
  readonly #replicas: () => readonly LogReplica[]
  readonly #actions: LeaderCallbacks
  /** Boards that are held here, or being taken. */
  readonly #held = new Map<string, LeaderTerm>()
  /** Who held those that are being taken: after a try whose answer was lost a board names this node already. */
  readonly #takenFrom = new Map<string, PeerId>()

  constructor(agent: ControllerHost, replicas: () => readonly LogReplica[], actions: LeaderCallbacks) {
    this.#agent = agent
    this.#replicas = replicas
    this.#actions = actions
  }

  /** Until the protocol stops; rejects with `CANCELLED` then. */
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
      // Between two looks another may have led, and held the board: what that one has written of its jobs is not known here.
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

  async #take({ name, jobLog, client }: LogReplica, term: LeaderTerm): Promise<void> {
    const before = this.#takenFrom.get(name) ?? jobLog!.head!.holder
    if (before !== undefined) this.#takenFrom.set(name, before)
    const { epoch, holder: leader } = await client.execute({ type: 'lead' }, { timeoutMs: LOG_REQUEST_MS })
    const { home: origin } = jobLog!.head!.mandate
    if (this.#held.get(name) !== term) return
    term.home = origin
    term.epoch = epoch
    const onSuperseded = (): void => this.#release(name, term)
    const store = new ReplicatedJobStore(jobLog!, client, { epoch, onSuperseded })
    await this.#actions.onTaken?.(origin, store)
    const leadership: Leadership = {
      origin,
      epoch,
      predecessor: before === leader ? undefined : before,
      // The home names others whenever a member is replaced.
      get delegation() {
        return jobLog!.head!.mandate
      },
    }
    if (this.#held.get(name) !== term) return
    await this.#agent.lead(leadership, store)
    this.#takenFrom.delete(name)
  }

  /** Unless it was let go before, and perhaps taken again. */
  #release(name: string, term: LeaderTerm): void {
    if (this.#held.get(name) !== term) return
    this.#held.delete(name)
    if (term.home !== undefined) this.#agent.yield(term.home)
  }
}

/** Both are known once the board is taken. */
interface LeaderTerm {
  home?: string
  epoch?: number
}
