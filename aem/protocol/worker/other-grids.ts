import type { Runtime } from '../../../overlay/index.ts'
import type { GridClaims, MachineLedger, UnitClaim, WaitingClaim } from '../ports/index.ts'
import { CLEARANCE_MS, RESERVED_COUNT_MAX, type Present, type TakenElsewhere } from '../reservations/index.ts'
import {
  assignGpus,
  endsOf,
  fits,
  GUESS_MS_MAX,
  leastOf,
  minus,
  plus,
  resourcesOf,
  spareTimeline,
  WHOLE_GPU,
  type Closure,
  type Occupied,
  type Resources,
  type Taken,
  type UnitRequest,
} from '../scheduling/index.ts'
import type { OtherGridsReport } from '../why/index.ts'

const NOTHING: Resources = { cores: 0, memoryBytes: 0 }
/** How often a waiting claim is renewed. It lasts for up to two such periods. */
const RENEW_MS = 15_000
/** The run time assumed for another grid's waiting unit if it has no time limit. */
const TURN_MS = 60_000

/** The node state that other grids need to know. Times are monotonic, except those of reservations. */
export interface SharingNode {
  readonly capacity: Resources
  present(): readonly Present[]
  reservations(): readonly Taken[]
  /** Returns the first queued unit that waits only for resources. */
  firstWaiting(): UnitRequest | undefined
}

/**
 * A worker's view of the other grids to which its machine lends. Their units count as running units and their
 * reservations as closures, so backfill and start estimates need nothing new. Cores and memory count only as far as they
 * exceed what the machine withholds from this grid: two grids that each get half of it never meet.
 *
 * Grids take turns. Each publishes the first unit in its queue, and gives an EASY reservation (`scheduling/backfill.ts`)
 * to those of the grids that have waited longer. The longest waiter yields to none, so turns cannot deadlock.
 */
export class OtherGrids {
  readonly #clock: Pick<Runtime, 'nowMs' | 'wallMs'>
  readonly #ledger: MachineLedger
  readonly #node: SharingNode
  #waiting: WaitingClaim | undefined

  constructor(clock: Pick<Runtime, 'nowMs' | 'wallMs'>, ledger: MachineLedger, node: SharingNode) {
    this.#clock = clock
    this.#ledger = ledger
    this.#node = node
  }

  /** Makes a decision that takes resources, and publishes it before another daemon can decide. Returns any refusal. */
  claim(decide: () => string | undefined): string | undefined {
    return this.#ledger.exclusively(() => decide() ?? this.publish())
  }

  /** Publishes the node's claims. Returns the reason if that fails, which leaves the earlier ones in force. */
  publish(): string | undefined {
    const first = this.#node.firstWaiting()
    const { wallMs } = this.#clock
    this.#waiting = first && {
      ...resourcesOf(first),
      gpuChoice: first.gpuChoice,
      limitMs: first.limitMs,
      sinceMs: this.#waiting?.sinceMs ?? Math.floor(wallMs),
      expiresMs: (Math.floor(wallMs / RENEW_MS) + 2) * RENEW_MS,
    }
    return this.#ledger.publish(this.#ownClaims())
  }

  /** Ends this grid's turn, unless the granted unit is a smaller one that was backfilled. */
  noteGrant(granted: Resources): void {
    if (this.#waiting && fits(this.#waiting, granted)) this.#waiting = undefined
  }

  /** The part of this node's capacity that other grids use now. */
  get used(): Resources {
    return this.#withinOffer(this.#units.reduce<Resources>(plus, NOTHING))
  }

  /** The other grids' units, reduced so that they add up to `used`. Those that end first keep their size. */
  get running(): Occupied[] {
    let left = this.used
    const endOf = ({ untilMs }: UnitClaim): number => untilMs ?? Number.MAX_SAFE_INTEGER
    return this.#units
      .toSorted((one, other) => endOf(one) - endOf(other))
      .map((unit) => {
        const counted = leastOf(unit, left)
        left = minus(left, counted)
        return { ...this.#occupiedBy(unit), ...counted }
      })
      .filter((unit) => !fits(unit, NOTHING))
  }

  /** The other grids' units and reservations, for the calendar. */
  get calendar(): TakenElsewhere {
    const reserved = this.#ledger.others.flatMap(({ reservations }) => reservations)
    const taken = (): Taken[] => {
      const { wallMs } = this.#clock
      const units = this.#units
        .filter(({ isInReservation }) => !isInReservation)
        .map(({ untilMs = Infinity, ...unit }) => ({
          ...unit,
          untilMs: Math.ceil(Math.max(untilMs, wallMs)) + CLEARANCE_MS,
        }))
      return spareTimeline([...reserved, ...units], NOTHING).map(({ spare, ...span }) => ({
        ...span,
        ...this.#withinOffer(minus(NOTHING, spare)),
      }))
    }
    return { reserved, taken }
  }

  /** What this grid's members may know about the other grids: amounts and times, but no names. */
  get report(): OtherGridsReport {
    const reserved = this.#ledger.others.flatMap(({ reservations }) => reservations).slice(0, RESERVED_COUNT_MAX)
    return {
      used: this.used,
      reserved: reserved.map((one) => ({ ...one, ...this.#withinOffer(one) })),
      goFirst: this.turns.length > 0,
    }
  }

  /** The periods that are kept for the grids whose turn comes before this one's, ordered by start. */
  get turns(): Required<Closure>[] {
    const waiters = this.#ledger.others.filter(({ waiting }) => waiting && waiting.expiresMs > this.#clock.wallMs)
    if (waiters.length === 0) return []
    const own = this.#ownClaims()
    const all = [own, ...this.#ledger.others]
    // A unit with no foreseeable start must not keep its grid at the front.
    const sinceMs = own.waiting && this.#turnOf(own, all) ? own.waiting.sinceMs : Infinity
    return waiters
      .flatMap((grid) => (grid.waiting && grid.waiting.sinceMs < sinceMs && this.#turnOf(grid, all)) || [])
      .toSorted((one, other) => one.fromMs - other.fromMs)
  }

  /** Finds when a grid's waiting unit fits in both its offer and the machine, and what it leaves of the machine. */
  #turnOf(grid: GridClaims, all: readonly GridClaims[]): Required<Closure> | undefined {
    const { waiting } = grid
    if (!waiting) return undefined
    const { nowMs } = this.#clock
    const ids = Object.keys({ ...this.#node.capacity.gpus, ...waiting.gpuChoice?.options })
    const gpus = Object.fromEntries(ids.map((id) => [id, WHOLE_GPU]))
    const ends = all
      .flatMap((owner) =>
        endsOf(
          owner.units.map((unit) => this.#occupiedBy(unit)),
          nowMs,
        ).map((end) => ({ ...end, owner })),
      )
      .toSorted((one, other) => one.atMs - other.atMs)
    let free = ends.reduce<Resources>(minus, { ...this.#machine, gpus })
    let offered = grid.units.reduce<Resources>(minus, { ...grid.capacity, gpus })
    let fromMs = nowMs
    const hasRoom = (): boolean => fits(waiting, free) && fits(waiting, offered)
    for (const end of ends) {
      if (hasRoom()) break
      if (end.isGuess && end.atMs - nowMs > GUESS_MS_MAX) return undefined
      free = plus(free, end)
      if (end.owner === grid) offered = plus(offered, end)
      fromMs = end.atMs
    }
    if (!hasRoom()) return undefined
    return { fromMs, untilMs: fromMs + (waiting.limitMs ?? TURN_MS), spare: minus(free, assignGpus(waiting, free)) }
  }

  get #units(): UnitClaim[] {
    return this.#ledger.others.flatMap(({ units }) => units)
  }

  /** The cores and memory that all grids share. An owner may have configured more than the hardware has. */
  get #machine(): Resources {
    const sizes = [this.#ledger.hardware, this.#node.capacity, ...this.#ledger.others.map(({ capacity }) => capacity)]
    return {
      cores: Math.max(...sizes.map(({ cores }) => cores)),
      memoryBytes: Math.max(...sizes.map(({ memoryBytes }) => memoryBytes)),
    }
  }

  /** Returns the part of `used` that does not fit in what the machine withholds from this grid. */
  #withinOffer(used: Resources): Resources {
    const { capacity } = this.#node
    const { cores, memoryBytes } = minus(this.#machine, capacity)
    return leastOf(minus(used, { cores, memoryBytes }), capacity)
  }

  #occupiedBy({ fromMs, untilMs, ...unit }: UnitClaim): Occupied {
    const offsetMs = this.#clock.nowMs - this.#clock.wallMs
    return { ...unit, startedAtMs: fromMs + offsetMs, ...(untilMs !== undefined && { endsByMs: untilMs + offsetMs }) }
  }

  #ownClaims(): GridClaims {
    const { cores, memoryBytes } = this.#node.capacity
    const offsetMs = this.#clock.wallMs - this.#clock.nowMs
    // The times of a unit that has not started move with the clock. Whole seconds keep the entry from changing constantly.
    const inUnixTime = (atMs: number): number => Math.floor((atMs + offsetMs) / 1_000) * 1_000
    return {
      capacity: { cores, memoryBytes },
      units: this.#node.present().map(({ startedAtMs, endsByMs, within, ...unit }) => ({
        ...unit,
        fromMs: inUnixTime(startedAtMs),
        untilMs: endsByMs === undefined ? undefined : inUnixTime(endsByMs),
        isInReservation: within !== undefined,
      })),
      reservations: this.#node.reservations(),
      waiting: this.#waiting,
    }
  }
}
