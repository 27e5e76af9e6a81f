import {
  extendChain,
  hasUnit,
  KEEP_MS,
  RECEIPT_CONTEXT,
  submittedIdOf,
  unitIdsIn,
  unitSetOf,
  type JobAgent,
  type JobId,
  type Lot,
  type ReceiptChain,
  type ResultKeeper,
  type ResultStore,
  type UnitId,
  type UnitOrder,
  type WorkerPorts,
} from '../../aem/protocol/index.ts'
import { toString } from 'uint8arrays/to-string'
import type { CallEnv, PeerId } from '../../overlay/index.ts'
import { RoostError } from '../../overlay/error/index.ts'

export interface ResultBugs {
  /** A node deletes results whatever the log has answered. */
  readonly deletesUnreleased?: boolean
  /** A node confirms copies that it is about to delete, or has never had. */
  readonly confirmsAnything?: boolean
  /** A node acknowledges backups without storing them, and finds out only when it is asked. */
  readonly dropsBackups?: boolean
}

/** The results of one unit on one machine's disk. */
interface Copy {
  readonly worker: PeerId
  readonly untilMs: number
  readonly chain?: ReceiptChain
}

/** What the results need to know about the grid around them. */
export interface ResultsGrid {
  /** The daemons that are up. */
  readonly services: ReadonlyMap<PeerId, JobAgent>
  reaches(from: PeerId, to: PeerId): boolean
}

type Env = Pick<CallEnv<never, never>, 'self' | 'wallMs' | 'crypto' | 'rng' | 'sleep'>

/** The longest transfer of a backup, and how long the first may delay its unit's exit. */
const [COPY_MS_MAX, HOLD_MS] = [1_500, 3_000]

/**
 * The results on the disks of a simulated grid. Every unit leaves some. The daemons' own custody code decides where they are
 * copied and when they may be deleted, and this class only moves them and notes what that code has got wrong.
 */
export class SimulatedResults {
  readonly disks = new Map<PeerId, Map<UnitId, Copy>>()
  /** How many backups each machine has room for. Default: any number. */
  readonly roomCounts = new Map<PeerId, number>()
  /** The first deletion of a last copy. */
  lastCopyDeleted: string | undefined
  readonly #grid: ResultsGrid
  readonly #bugs: ResultBugs
  /** The units that have had a copy on a disk that has since been destroyed. A node cannot know of that at once. */
  readonly #destroyed = new Set<UnitId>()

  constructor(grid: ResultsGrid, bugs: ResultBugs = {}) {
    this.#grid = grid
    this.#bugs = bugs
  }

  /** Returns the ports of one incarnation of a machine's daemon. */
  portsFor(env: Env): Pick<WorkerPorts, 'keepResults' | 'results'> {
    const { self } = env
    if (!this.disks.has(self)) this.disks.set(self, new Map())
    const results: ResultStore = {
      held: async (lot, units) => {
        const found = [...unitIdsIn(lot.jobId, units)].filter((id) => this.disks.get(self)!.has(id))
        const { untilMs = Math.floor(env.wallMs + KEEP_MS), chain } = this.disks.get(self)!.get(found[0] ?? '') ?? {}
        return { units: this.#bugs.confirmsAnything ? units : unitSetOf(found), untilMs, ...(chain && { chain }) }
      },
      copy: (lot, units, to, { mayDisplace }) =>
        this.#copy(env, lot, [...unitIdsIn(lot.jobId, units)], to, mayDisplace),
      findController: async (jobId) => {
        const [found] =
          [...this.#grid.services].find(([id, agent]) => this.#grid.reaches(self, id) && agent.view(jobId)) ?? []
        if (found === undefined) throw new RoostError('GROUP_UNREACHABLE', `job ${jobId} has no controller`)
        return found
      },
      matchesStatement: () => true,
    }
    return { results, keepResults: (order) => this.#keep(env, order) }
  }

  /** Lists the machines that have a unit's results on their disks. */
  holdersOf(unitId: UnitId): PeerId[] {
    return [...this.disks].flatMap(([id, disk]) => (disk.has(unitId) ? id : []))
  }

  destroyDisk(node: PeerId): void {
    for (const unitId of this.disks.get(node)!.keys()) this.#destroyed.add(unitId)
    this.disks.get(node)!.clear()
  }

  /** Asks to delete some results on a machine that is up, as a full disk or a departure does. Returns whether all are gone. */
  async shed(
    node: PeerId,
    unitIds: readonly UnitId[],
    options?: Parameters<ResultKeeper['shed']>[2],
  ): Promise<boolean> {
    const disk = this.disks.get(node)!
    const { keeper } = this.#grid.services.get(node)!.results
    const lots = Map.groupBy(
      unitIds.filter((id) => disk.has(id)),
      (id) => `${submittedIdOf(id)} ${disk.get(id)!.worker}`,
    )
    const shedding = [...lots.values()].map(async (ids) => {
      const lot = { jobId: submittedIdOf(ids[0]!), worker: disk.get(ids[0]!)!.worker }
      const rest = await keeper.shed(lot, unitSetOf(ids), options)
      for (const id of ids) if (this.#bugs.deletesUnreleased || !hasUnit(rest.units, id)) this.#delete(node, id)
    })
    await Promise.all(shedding)
    return unitIds.every((id) => !disk.has(id))
  }

  #delete(node: PeerId, unitId: UnitId): void {
    if (!this.disks.get(node)!.delete(unitId) || this.holdersOf(unitId).length > 0) return
    const isSuperseded = [...this.disks.values()].some((disk) =>
      [...disk.keys()].some((id) => isLaterAttempt(id, unitId)),
    )
    if (!isSuperseded && !this.#destroyed.has(unitId))
      this.lastCopyDeleted ??= `${node} deleted the last copy of ${unitId}`
  }

  async #keep(env: Env, order: UnitOrder): ReturnType<NonNullable<WorkerPorts['keepResults']>> {
    const { self } = env
    const agent = this.#grid.services.get(self)!
    this.disks.get(self)!.set(order.unitId, { worker: self, untilMs: Math.floor(env.wallMs + KEEP_MS) })
    const lot = { jobId: submittedIdOf(order.jobId), worker: self, controller: agent.controllerFor(order) }
    // The controller has the copy repeated if this fails.
    const copying = agent.results.keeper
      .copyNew(lot, unitSetOf([order.unitId]), [order.controller])
      .catch(() => undefined)
    let backedUpOn: PeerId | undefined
    await env.sleep(
      HOLD_MS,
      copying.then((holder) => void (backedUpOn = holder)),
    )
    return backedUpOn === undefined ? {} : { backedUpOn }
  }

  async #copy(env: Env, lot: Lot, unitIds: readonly UnitId[], to: PeerId, mayDisplace: boolean): Promise<void> {
    const [own, disk] = [this.disks.get(env.self)!, this.disks.get(to)!]
    const requireUp = (): JobAgent => {
      const agent = this.#grid.reaches(env.self, to) && this.#grid.services.get(to)
      if (!agent) throw new RoostError('PEER_UNREACHABLE', `${to} is down`)
      return agent
    }
    const backups = (): UnitId[] => [...disk].flatMap(([id, { worker }]) => (worker === to ? [] : id))
    const excessCount = (): number => backups().length + unitIds.length - (this.roomCounts.get(to) ?? Infinity)
    requireUp()
    // The receiver may crash meanwhile, and then never answers.
    if (mayDisplace && excessCount() > 0)
      await env.sleep(
        HOLD_MS,
        this.shed(to, backups().slice(0, excessCount()), { mayCopy: false }).then(
          () => {},
          () => {},
        ),
      )
    await env.sleep(env.rng.below(COPY_MS_MAX))
    const { keeper } = requireUp().results
    if (excessCount() > 0) throw new RoostError('DISK_FULL', `${to} has no room`)
    for (const unitId of unitIds) {
      const copy = own.get(unitId)
      if (!copy) throw new RoostError('UNIT_NOT_FOUND', `${unitId} has been deleted`)
      if (!this.#bugs.dropsBackups) disk.set(unitId, { ...copy, chain: chainTo(to, copy, lot.jobId, env) })
    }
    keeper.note({ jobId: lot.jobId, worker: lot.worker }, unitSetOf(unitIds))
  }
}

function chainTo(holder: PeerId, { worker, chain }: Copy, jobId: JobId, { crypto }: Env): ReceiptChain {
  if (chain) return extendChain(chain, holder, { jobId, node: worker }, crypto)
  return [{ holder, receipt: toString(crypto.sign(RECEIPT_CONTEXT, [jobId, holder]), 'hex') }]
}

function isLaterAttempt(one: UnitId, other: UnitId): boolean {
  const [[job, attempt], [otherJob, otherAttempt]] = [one.split('.'), other.split('.')]
  return job === otherJob && Number(attempt) > Number(otherAttempt)
}
