/**
 * The leader drives rollouts in rounds. A machine's turn has two gates, and each is committed before the machine hears
 * of it. `grant` lets it drain, within the batch size and the minimum. `approve` lets it change, and perhaps go down,
 * if its replica groups can spare it. That is decided once it is idle, because a drain can take hours.
 *
 * A round relies only on the group's state and on fresh answers, so a new leader simply runs the next one. A decision
 * that did not reach its machine is never delivered later: the turn is withdrawn and decided again.
 */
import { asRoostError, type PeerId } from '../../../overlay/index.ts'
import { Budget, SILENT, type Pool, type SurveyPorts } from './budget.ts'
import type { FleetClient } from './client.ts'
import type { FleetState } from './fleet-state.ts'
import { BATCH_COUNT_MAX } from './limits.ts'
import type { CommandOf, Slot, StepReply, StepRequest, Target } from './messages.ts'
import { pagesOf } from './pages.ts'
import type { Rollout } from './rollout.ts'

const SURVEY_COUNT_MIN = 16

export interface RoundPorts extends SurveyPorts {
  step(node: PeerId, request: StepRequest): Promise<StepReply>
  /** Returns whether an admin has removed a machine from the grid. */
  isRemoved(node: PeerId): boolean
}

export class Round {
  /** What each machine is waiting for. */
  readonly waits = new Map<PeerId, string>()
  /** The machines without a slot that did not answer. */
  readonly silent = new Set<PeerId>()
  callsCount = 0
  readonly #ports: RoundPorts
  readonly #client: FleetClient
  readonly #state: FleetState
  readonly #idle = new Set<PeerId>()
  readonly #ended: CommandOf<'release'>['ended'][number][] = []

  constructor(ports: RoundPorts, client: FleetClient, state: FleetState) {
    this.#ports = ports
    this.#client = client
    this.#state = state
  }

  /** `isLost` returns whether a machine has been silent for so long that a rollout may complete without it. */
  async run(isLost: (node: PeerId) => boolean): Promise<void> {
    await Promise.all(Array.from(this.#state.slots.values(), (slot) => this.#poll(slot)))
    await this.#release()
    for (const rollout of this.#state.rollouts.toReversed()) {
      if (rollout.progress.mode !== 'running' || rollout.unfinished().length === 0) continue
      await this.#approve(rollout)
      await this.#grant(rollout)
      // A machine never catches up with an action, so only one that is not expected to be up may miss it.
      await this.#giveUp(rollout, rollout.isDeployment ? isLost : (node) => this.#ports.isAway(node))
    }
  }

  /** Lets a rollout complete if all that is left are lost machines that it has not touched. */
  async #giveUp(rollout: Rollout, isLost: (node: PeerId) => boolean): Promise<void> {
    const rest = rollout.unfinished()
    const nodes = rest.slice(0, BATCH_COUNT_MAX).map(({ id }) => id)
    if (rest.length > 0 && rest.every(({ id, state }) => state === 'pending' && this.silent.has(id) && isLost(id)))
      await this.#client.execute({ type: 'miss', rollout: rollout.order.id, nodes })
  }

  async #poll(slot: Slot): Promise<void> {
    const { node, number, rollout, phase } = slot
    if (this.#ports.isRemoved(node)) {
      this.#ended.push({ node, slot: number, outcome: { state: 'declined', detail: 'it was removed from the grid' } })
      return
    }
    if (phase === 'draining' && this.#ports.isAway(node)) {
      // It has changed nothing yet, and ends its drain when it learns that the slot is gone.
      this.#ended.push({ node, slot: number, outcome: { state: 'withdrawn' } })
      return
    }
    const type = await this.#tell(slot, 'poll')
    if (type === undefined || type === 'ended' || type === 'updating') return
    if (type === 'unknown' || phase === 'updating' || !this.#state.rollout(rollout).wants(node))
      await this.#tell(slot, 'withdraw')
    else if (type === 'idle') this.#idle.add(node)
  }

  async #approve(rollout: Rollout): Promise<void> {
    const [{ epoch }, budget] = [this.#state, new Budget(this.#ports, this.#state.holders())]
    const idle = this.#state.batchOf(rollout).flatMap(({ node }) => (this.#idle.has(node) ? node : []))
    const nodes: PeerId[] = []
    await budget.survey(idle)
    for (const node of idle) {
      if (this.#mustWait(node, await budget.majorityObjection(node, riskOf(rollout)))) continue
      budget.take(node, 'updating')
      nodes.push(node)
    }
    await this.#draw({ type: 'approve', rollout: rollout.order.id, nodes, epoch }, budget)
  }

  async #grant(rollout: Rollout): Promise<void> {
    const { epoch, open } = this.#state
    const budget = new Budget(this.#ports, this.#state.holders())
    const pools = [...new Set([rollout, open ?? rollout])].map(poolOf)
    const batch = new Set(this.#state.batchOf(rollout).map(({ node }) => node))
    const waiting = rollout.unfinished().filter(({ id }) => !batch.has(id) && rollout.wants(id))
    const { retrying = [], pending = [] } = Object.groupBy(waiting, ({ state }) => state)
    const freeCount = rollout.order.batchCount - batch.size
    // A machine that has failed is still drained, so it keeps its place in the batch.
    const nodes = [
      ...(await this.#choose(retrying, freeCount, rollout, budget, pools)),
      ...(await this.#choose(pending, freeCount - retrying.length, rollout, budget, pools)),
    ]
    await this.#draw({ type: 'grant', rollout: rollout.order.id, nodes, epoch }, budget)
  }

  async #choose(targets: Target[], count: number, rollout: Rollout, budget: Budget, pools: Pool[]): Promise<PeerId[]> {
    const chosen: PeerId[] = []
    const queue = targets.map(({ id }) => id)
    // Doubling keeps the number of timeouts small if many machines are cut off.
    for (let size = Math.max(count, SURVEY_COUNT_MIN); chosen.length < count && queue.length > 0; size *= 2) {
      const candidates = queue.splice(0, size)
      const answered = await budget.survey(candidates)
      for (const node of candidates) {
        if (!answered.has(node)) this.silent.add(node)
        if (chosen.length === count || this.#state.slots.has(node)) continue
        const objection =
          (await budget.majorityObjection(node, riskOf(rollout))) ?? (await budget.minimumObjection(node, pools))
        if (this.#mustWait(node, objection)) continue
        budget.take(node, 'draining')
        chosen.push(node)
      }
    }
    return chosen
  }

  async #draw(command: CommandOf<'grant' | 'approve'>, budget: Budget): Promise<void> {
    this.callsCount += budget.probesCount
    if (command.nodes.length === 0 || (await this.#client.execute(command)) === 0) return
    const slots = command.nodes.flatMap((node) => this.#state.slots.get(node) ?? [])
    await Promise.all(slots.map((slot) => this.#tell(slot, command.type === 'grant' ? 'drain' : 'update')))
    await this.#release()
  }

  async #tell(
    { node, number: slot, rollout }: Slot,
    verb: StepRequest['verb'],
  ): Promise<StepReply['type'] | undefined> {
    if (this.#ports.isDown(node)) return void this.waits.set(node, SILENT)
    this.callsCount++
    try {
      const signedAtMs = this.#state.rollout(rollout).signed.statement.atMs
      const reply = await this.#ports.step(node, { slot, signedAtMs, verb })
      if (reply.type === 'ended') this.#ended.push({ node, slot, outcome: reply.outcome })
      if ('detail' in reply) this.#mustWait(node, reply.detail)
      return reply.type
    } catch (thrown) {
      const { code, message } = asRoostError(thrown)
      return void this.waits.set(node, code === 'PEER_UNREACHABLE' ? SILENT : message)
    }
  }

  async #release(): Promise<void> {
    for (const ended of pagesOf(this.#ended.splice(0))) await this.#client.execute({ type: 'release', ended })
  }

  #mustWait(node: PeerId, reason: string | undefined): boolean {
    if (reason !== undefined) this.waits.set(node, reason)
    return reason !== undefined
  }
}

function riskOf({ order: { change }, progress }: Rollout): { allowsOutage: boolean; isReboot: boolean } {
  return { allowsOutage: progress.allowsOutage, isReboot: change.type === 'action' && change.name === 'reboot' }
}

function poolOf({ order: { id, minAvailableCount }, targets }: Rollout): Pool {
  return { id, minAvailableCount, nodes: new Set(targets.keys()) }
}
