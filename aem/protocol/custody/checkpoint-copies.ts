/**
 * Chooses the keepers of a job's checkpoints or saved files, and keeps enough copies of them. A checkpoint is logged with
 * the nodes that were asked to store it, once a majority has. So a keeper counts here only after it has confirmed, and
 * later ones are logged only then.
 */
import type { PeerId } from '../../../overlay/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { CHECKPOINT_KEEPERS_MAX, delegatesOf, isFinal, type JobView } from '../model/index.ts'
import type { ControllerPorts, CopyState, JobContext, KeepersPort, Leadership } from '../ports/index.ts'
import { candidatesFor, standingOf } from './candidates.ts'
import { permittedNodes } from './permitted-nodes.ts'
import type { CustodyPlan } from './plan.ts'

/** How many copies may fail in one repair. */
const FAILURES_COUNT_MAX = 8

export type ChooseKeepers = (view: JobView, workers: readonly PeerId[]) => Promise<PeerId[]>

/**
 * Returns the choice of a new checkpoint's keepers: as many as store the job's log, among the nodes that are up and may
 * read the job. Those of the last one are preferred, since they lack the fewest chunks. Without any, a worker keeps it.
 */
export function keeperChoiceOf({ runtime }: JobContext, ports: ControllerPorts, leadership: Leadership): ChooseKeepers {
  return async (view, workers) => {
    const { origin, delegation, replicas = [origin, ...delegatesOf(delegation)] } = leadership
    const asked = { ...ports, runtime }
    // The log's replicas are known to store data, even if this node's list lacks them.
    const listed = new Set(ports.nodes.list?.().map(({ id }) => id))
    const unlisted = replicas
      .filter((id) => !listed.has(id))
      .map((id) => ({ id, attributes: ports.nodes.get(id)?.attributes ?? {} }))
    const others = await permittedNodes(view, unlisted, asked)
    const candidates = [...(await candidatesFor(view, asked)), ...others.map(({ id }) => id)]
    const preferred = [origin, ...(view.checkpoints?.kept.at(-1)?.keepers ?? [])]
    const keepers = [...new Set([...preferred.filter((node) => candidates.includes(node)), ...candidates])]
      .filter((node) => standingOf(node, ports) === 'up')
      .slice(0, new Set(replicas).size)
    return keepers.length > 0 ? keepers : workers.slice(0, 1)
  }
}

interface Dependencies {
  readonly context: JobContext
  readonly ports: ControllerPorts
  readonly keepers: Pick<KeepersPort, 'copyCheckpoint'>
  readonly plan: (holders: readonly PeerId[], refused: ReadonlySet<PeerId>) => Promise<CustodyPlan>
}

/** Repairs the retained checkpoints of one job. */
export class CheckpointCopies {
  readonly #job: ControlledJob
  readonly #dependencies: Dependencies
  /** The nodes that have told this controller that they have all of a checkpoint, by its number. */
  #confirmed = new Map<number, Set<PeerId>>()

  constructor(job: ControlledJob, dependencies: Dependencies) {
    this.#job = job
    this.#dependencies = dependencies
  }

  /** Starts with the newest checkpoint. Returns false if it is worth repeating. */
  async repair(turn: number): Promise<boolean> {
    const numbers = (this.#job.view.checkpoints?.kept ?? []).map(({ number }) => number).reverse()
    this.#confirmed = new Map(numbers.map((number) => [number, this.#confirmed.get(number) ?? new Set()]))
    let isSettled = true
    for (const [checkpoint, confirmed] of this.#confirmed)
      if (!(await this.#repair(checkpoint, confirmed, turn))) isSettled = false
    return isSettled
  }

  async #repair(checkpoint: number, confirmed: Set<PeerId>, turn: number): Promise<boolean> {
    const { ports, plan } = this.#dependencies
    const isAwake = (node: PeerId): boolean => ['up', 'leaving'].includes(standingOf(node, ports))
    const lacking = new Set<PeerId>()
    const check = async (node: PeerId): Promise<void> => {
      const state = confirmed.has(node) || !isAwake(node) ? undefined : await this.#copy(checkpoint, node)
      if (state === 'stored') confirmed.add(node)
      if (state === 'lacking') lacking.add(node)
    }
    await Promise.all(keepersIn(this.#job.view, checkpoint).map(check))
    // Copies that were made before logs recorded repairs are on the log's replicas.
    if (confirmed.size === 0) {
      await Promise.all(ports.replicasOf(this.#job.view.controller).map(check))
      await this.#log(checkpoint, (now) => [...confirmed, ...now])
    }
    const refused = new Set<PeerId>()
    for (;;) {
      const keepers = keepersIn(this.#job.view, checkpoint)
      const holders = keepers.filter((node) => confirmed.has(node) || !isAwake(node))
      const sources = holders.filter(isAwake)
      if (sources.length === 0) return keepers.length === 0
      const { targets, releases, missingCount } = await plan(holders, refused)
      // A keeper that was asked at first may be nearly done.
      const to = targets.find((node) => keepers.includes(node)) ?? targets[0]
      if (to === undefined || refused.size === FAILURES_COUNT_MAX) {
        const isDropped = (node: PeerId): boolean =>
          releases.includes(node) || lacking.has(node) || standingOf(node, ports) === 'gone'
        await this.#log(checkpoint, (now) => now.filter((node) => !isDropped(node)))
        return missingCount === 0 || refused.size === 0
      }
      const from = sources[(turn + refused.size) % sources.length]!
      const state = await this.#copy(checkpoint, from, to)
      if (state === 'stored') {
        confirmed.add(to)
        lacking.delete(to)
        await this.#log(checkpoint, (now) => (now.includes(to) ? now : [to, ...now]))
      } else if (state === 'lacking') {
        confirmed.delete(from)
        lacking.add(from)
      } else refused.add(to)
    }
  }

  /** Waits for a copy or a check. Returns undefined if it has failed, or the checkpoint is no longer needed. */
  async #copy(checkpoint: number, from: PeerId, to?: PeerId): Promise<CopyState | undefined> {
    const { context, keepers } = this.#dependencies
    const { id: jobId } = this.#job
    let state: CopyState | undefined = 'copying'
    while (state === 'copying' && keepersIn(this.#job.view, checkpoint).length > 0) {
      state = await keepers.copyCheckpoint({ jobId, checkpoint, from, to }).catch((thrown: unknown) => {
        context.onError(jobId, thrown)
        return undefined
      })
      // The sleep throws if this node has lost control.
      await context.sleep(1)
    }
    return state === 'copying' ? undefined : state
  }

  /** Logs a change of keepers. If there are too many, those that are down give way. */
  async #log(checkpoint: number, change: (keepers: readonly PeerId[]) => readonly PeerId[]): Promise<void> {
    const isDown = (node: PeerId): number => Number(standingOf(node, this.#dependencies.ports) !== 'up')
    await this.#job.append((view) => {
      const before = keepersIn(view, checkpoint)
      const all = [...new Set(change(before))].sort((one, other) => isDown(one) - isDown(other))
      const keepers = all.slice(0, CHECKPOINT_KEEPERS_MAX)
      const isSame = keepers.length === before.length && keepers.every((node) => before.includes(node))
      return isSame || before.length === 0 || keepers.length === 0 ? undefined : { type: 'kept', checkpoint, keepers }
    })
  }
}

/** Returns a checkpoint's logged keepers. There are none once the job no longer needs it. */
function keepersIn({ state, checkpoints }: JobView, checkpoint: number): readonly PeerId[] {
  return (isFinal(state) ? undefined : checkpoints?.kept.find(({ number }) => number === checkpoint)?.keepers) ?? []
}
