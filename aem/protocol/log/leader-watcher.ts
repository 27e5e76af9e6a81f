import { asRoostError, type CallEnv, type PeerId } from '../../../overlay/index.ts'
import type { JobStore, Tenure } from '../ports/index.ts'
import type { ControllerHost } from './group.ts'
import type { JobBoard } from './replicated-log.ts'
import { BOARD_ASK_MS, BoardStore, type BoardAsker } from './replicated-store.ts'

/** How soon a node sees that it leads a board's group, or does not any more. Shorter takes over sooner, and looks more often. */
export const BOARD_LOOK_MS = 250

/** A board that this node has a replica of, as its group stands. */
export interface BoardReplica {
  readonly name: string
  readonly isLeader: boolean
  /** Undefined before the replica knows whose board it is. */
  readonly board: JobBoard | undefined
  readonly asker: BoardAsker
}

export interface KeeperActions {
  readonly onTrouble: (board: string, error: unknown) => void
  /** What is to be done before the jobs on a board are taken up. */
  readonly onTaken?: (home: PeerId, store: JobStore) => Promise<void>
}

/**
 * Has this node control the jobs of every board whose group it leads: when the group chooses it, it takes the board under a new epoch
 * and goes on with the jobs that stand there; when another leads, it lets go. Whoever leads without knowing better is stopped by the
 * epoch alone.
 */
export class BoardKeeper {
  readonly #service: ControllerHost
  readonly #replicas: () => readonly BoardReplica[]
  readonly #actions: KeeperActions
  /** Boards that are held here, or being taken. */
  readonly #held = new Map<string, Holding>()
  /** Who held those that are being taken: after a try whose answer was lost a board names this node already. */
  readonly #takenFrom = new Map<string, PeerId>()

  constructor(service: ControllerHost, replicas: () => readonly BoardReplica[], actions: KeeperActions) {
    this.#service = service
    this.#replicas = replicas
    this.#actions = actions
  }

  /** Until the protocol stops; rejects with `CANCELLED` then. */
  async run(env: Pick<CallEnv<never, never>, 'sleep'>): Promise<void> {
    for (;;) {
      this.look()
      await env.sleep(BOARD_LOOK_MS)
    }
  }

  look(): void {
    const led = this.#replicas().filter(({ isLeader, board }) => isLeader && board !== undefined)
    for (const [name, holding] of this.#held) {
      const { epoch = Infinity } = holding
      const replica = led.find((one) => one.name === name)
      // Between two looks another may have led, and held the board: what that one has written of its jobs is not known here.
      if (!replica || replica.board!.head!.epoch > epoch) this.#letGo(name, holding)
    }
    for (const name of this.#takenFrom.keys()) if (!led.some((one) => one.name === name)) this.#takenFrom.delete(name)
    for (const replica of led) {
      if (this.#held.has(replica.name)) continue
      const holding: Holding = {}
      this.#held.set(replica.name, holding)
      this.#take(replica, holding).catch((thrown: unknown) => {
        this.#letGo(replica.name, holding)
        if (asRoostError(thrown).code !== 'CANCELLED') this.#actions.onTrouble(replica.name, thrown)
      })
    }
  }

  async #take({ name, board, asker }: BoardReplica, holding: Holding): Promise<void> {
    const before = this.#takenFrom.get(name) ?? board!.head!.holder
    if (before !== undefined) this.#takenFrom.set(name, before)
    const { epoch, holder } = await asker.execute({ type: 'lead' }, { timeoutMs: BOARD_ASK_MS })
    const { home } = board!.head!.mandate
    if (this.#held.get(name) !== holding) return
    holding.home = home
    holding.epoch = epoch
    const onSuperseded = (): void => this.#letGo(name, holding)
    const store = new BoardStore(board!, asker, { epoch, onSuperseded })
    await this.#actions.onTaken?.(home, store)
    const tenure: Tenure = {
      home,
      epoch,
      predecessor: before === holder ? undefined : before,
      // The home names others whenever a member is replaced.
      get mandate() {
        return board!.head!.mandate
      },
    }
    if (this.#held.get(name) !== holding) return
    await this.#service.lead(tenure, store)
    this.#takenFrom.delete(name)
  }

  /** Unless it was let go before, and perhaps taken again. */
  #letGo(name: string, holding: Holding): void {
    if (this.#held.get(name) !== holding) return
    this.#held.delete(name)
    if (holding.home !== undefined) this.#service.yield(holding.home)
  }
}

/** Both are known once the board is taken. */
interface Holding {
  home?: string
  epoch?: number
}
