import { joinersOf, replicasOf, RoostError, shape } from '../../../overlay/index.ts'
import type { ApplyContext, CommandHold, DefinedValue, GroupState, PeerId } from '../../../overlay/index.ts'
import type { ReplicatedService } from '../../../overlay/index.ts'
import { FleetState } from './fleet-state.ts'
import { TARGETS_COUNT_MAX } from './limits.ts'
import { detailOf, fleetCommand, fleetQuery, snapshotRow } from './messages.ts'
import type { Assignment, FleetCommand, FleetQuery, Row, Table, Target } from './messages.ts'
import { SIGNED_ACTIONS, type RequireAdmin } from './orders.ts'
import { pagesOf } from './pages.ts'
import { countStates, isUnfinished, type Rollout } from './rollout.ts'

export interface ReplicaPorts {
  readonly self: PeerId
  readonly requireAdmin: RequireAdmin
  group(): GroupState | undefined
}

/** One replica of the fleet's group. On the leader, it checks commands and answers queries. */
export class FleetReplica implements ReplicatedService<FleetCommand, unknown, FleetQuery> {
  readonly command = fleetCommand
  readonly query = fleetQuery
  state = new FleetState()
  /** What each machine was waiting for in the leader's latest round. It is not replicated. */
  waits = new Map<PeerId, string>()
  readonly #ports: ReplicaPorts

  constructor(ports: ReplicaPorts) {
    this.#ports = ports
  }

  admit(command: FleetCommand, peer: PeerId): void {
    if ('signed' in command) this.#ports.requireAdmin(command.signed, SIGNED_ACTIONS[command.type])
    else if (command.type !== 'join' && command.type !== 'repair' && peer !== this.#ports.self)
      throw new RoostError('DENIED', "only the leader of the fleet's group drives rollouts")
  }

  /** Delays the first write until the first replicas have joined, so that one machine alone does not acknowledge it. */
  hold(): CommandHold {
    if (this.state.versions.length + this.state.rollouts.length > 0) return undefined
    const configuration = this.#ports.group()?.configuration
    return replicasOf(configuration).length < 3 && joinersOf(configuration).length > 0 ? 'busy' : undefined
  }

  apply(command: FleetCommand, context: ApplyContext): unknown {
    if (command.type === 'grant' || command.type === 'approve')
      for (const node of command.nodes) this.waits.delete(node)
    return this.state.apply(command, context)
  }

  read(query: FleetQuery, peer: PeerId): unknown {
    const { epoch, open, versions } = this.state
    switch (query.type) {
      case 'assignment':
        return this.#assignment(peer)
      case 'budget':
        return { epoch, open: open?.order }
      case 'chunk':
        return versions.find(({ version }) => version === query.version)?.chunks[query.index] ?? null
      case 'rows': {
        const rest = this.#table(query.table, query.id, peer)
          .map(([key, row]) => ({ key: String(key).padStart(16, '0'), row }))
          .filter(({ key }) => key > query.after)
          .sort((one, other) => (one.key < other.key ? -1 : 1))
        const [rows = []] = pagesOf(rest.map(({ row }) => row))
        return { rows, next: rows.length < rest.length ? rest[rows.length - 1]?.key : undefined }
      }
    }
  }

  snapshot(): Iterable<DefinedValue> {
    return pagesOf<unknown>([...this.state.rows()]) as Iterable<DefinedValue>
  }

  restore(): (chunk: DefinedValue) => void {
    const state = (this.state = new FleetState())
    return (chunk) => state.load(shape.list(snapshotRow, TARGETS_COUNT_MAX)(chunk, 'rows'))
  }

  #assignment(node: PeerId): Assignment {
    const [leader, slot] = [this.#ports.self, this.state.slots.get(node)]
    if (!slot) return { leader }
    const rollout = this.state.rollout(slot.rollout)
    const { resume } = rollout.progress
    return { leader, turn: { slot, isWanted: rollout.wants(node), signed: rollout.signed, ...(resume && { resume }) } }
  }

  /** `id` selects a version or a rollout, with 0 for the latest. For `deployments` it is the earliest date. */
  #table(table: Table, id: number | undefined, peer: PeerId): [key: string | number, row: Row<Table>][] {
    const { state } = this
    const select = <Item>(all: Item[], idOf: (item: Item) => number): Item[] =>
      id === 0 ? all.slice(-1) : all.filter((item) => id === undefined || idOf(item) === id)
    switch (table) {
      case 'versions':
        return select(state.versions, ({ version }) => version).map(({ chunks, ...row }) => [
          row.version,
          { ...row, chunksCount: chunks.length },
        ])
      case 'rollouts':
        return select(state.rollouts, ({ order }) => order.id).map((one) => [one.order.id, this.#summary(one)])
      case 'targets':
        return this.#targets(state.rollout(id ?? 0)).map((target) => [target.id, target])
      case 'deployments':
        return state.rollouts
          .filter(({ isDeployment, signed }) => isDeployment && signed.statement.atMs >= (id ?? 0))
          .map(({ order, signed, isOpen, progress, targets }) => {
            const own = targets.get(peer)
            const isStalled = isOpen && progress.mode !== 'running'
            return [order.id, { signed, isStalled, ...(own && { state: own.state }) }]
          })
      case 'repairs':
        return state.repairs.active().map((row) => [row.node, row])
      case 'holders':
        return state.holders().map((row) => [row.node, row])
    }
  }

  #targets(rollout: Rollout): Target[] {
    return Array.from(rollout.targets.values(), (target) => {
      if (!isUnfinished(target)) return target
      const slot = this.state.slots.get(target.id)
      const phase = slot?.rollout === rollout.order.id ? slot.phase : undefined
      const wait = phase || rollout.wants(target.id) ? this.waits.get(target.id) : undefined
      return { ...target, state: phase ?? target.state, ...(wait && { detail: detailOf(wait) }) }
    })
  }

  #summary(rollout: Rollout): Row<'rollouts'> {
    const targets = this.#targets(rollout)
    const counts = countStates(targets)
    const waiting = targets.filter(({ detail }) => detail)
    const first =
      waiting.find(({ state }) => state === 'draining' || state === 'updating') ?? waiting.find(isUnfinished)
    const { signed, state, progress } = rollout
    const waitingFor = first && detailOf(`${first.name}: ${first.detail}`)
    return { signed, state, sequence: progress.sequence, counts, ...(waitingFor && { waitingFor }) }
  }
}
