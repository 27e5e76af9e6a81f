import { isAway, readAttributes, shape, type NodeInfo, type PeerId, type ShapeOf } from '../../../../overlay/index.ts'
import { TEXT_CHARS_MAX } from './entries.ts'
import type { Ledger } from './ledger.ts'
import { CHANNELS_ATTRIBUTE, type AlertPorts } from './ports.ts'

/** The limit on remembered machines. The one that has been down longest is forgotten first. */
export const MACHINES_COUNT_MAX = 2_048

export const machineShape = shape.record({
  id: shape.peerId,
  name: shape.text(TEXT_CHARS_MAX),
  state: shape.oneOf('alive', 'dead', 'left'),
  sequence: shape.integer(),
  attributes: readAttributes,
})
export type Machine = ShapeOf<typeof machineShape>

/** Remembers the grid's machines. The failure detector forgets a dead one after an hour, and at a restart. */
export class Machines {
  readonly #ports: Pick<AlertPorts, 'nodes' | 'authority'>
  readonly #ledger: Ledger
  readonly #known = new Map<PeerId, Machine>()
  #participants: readonly Machine[] = []

  constructor(ports: Pick<AlertPorts, 'nodes' | 'authority'>, ledger: Ledger, stored: readonly Machine[]) {
    this.#ports = ports
    this.#ledger = ledger
    for (const machine of stored)
      this.#known.set(machine.id, { ...machine, state: machine.state === 'left' ? 'left' : 'dead' })
  }

  /** The live machines that take part in alerting, including this one, in the order of their ids. */
  get participants(): readonly Machine[] {
    return this.#participants
  }

  list(): Machine[] {
    return [...this.#known.values()]
  }

  get(id: PeerId): Machine | undefined {
    return this.#known.get(id)
  }

  isUp(id: PeerId): boolean {
    return this.#known.get(id)?.state === 'alive'
  }

  /** Reads the failure detector's view. A change is `routine` if it concerns only live peers that evaluate themselves. */
  refresh(self: PeerId): 'none' | 'routine' | 'urgent' {
    const before = new Map(this.#known)
    const current = new Map(this.#ports.nodes.list().map((node) => [node.id, node]))
    for (const node of new Map<PeerId, Machine | NodeInfo>([...this.#known, ...current]).values()) {
      // A live machine disappears from the view only by moving to another cell, which watches it from then on.
      const hasMoved = node.state === 'alive' && !current.has(node.id)
      if (hasMoved || this.#ports.authority.isNodeRemoved(node.id)) this.#known.delete(node.id)
      else this.#update(node)
    }
    const down = this.list().filter(({ state }) => state !== 'alive')
    for (const { id, state, sequence } of down) {
      if (this.#known.size > MACHINES_COUNT_MAX) this.#known.delete(id)
      // A node that missed the announcement would otherwise consider this machine dead.
      else if (state === 'left' && !this.#hasDeparted(id, sequence))
        this.#ledger.put({ type: 'departure', node: id, sequence })
    }
    this.#participants = this.list()
      .filter((machine) => machine.state === 'alive' && channelsOf(machine).length > 0)
      .sort((one, other) => (one.id < other.id ? -1 : 1))
    if ([...before.keys()].some((id) => !this.#known.has(id))) return 'urgent'
    const changed = this.list().filter((machine) => before.get(machine.id) !== machine)
    if (changed.length === 0) return 'none'
    const isRoutine = (machine: Machine): boolean =>
      machine.id !== self &&
      this.#participants.includes(machine) &&
      (before.get(machine.id) ?? machine).state === 'alive'
    return changed.every(isRoutine) ? 'routine' : 'urgent'
  }

  #update({ id, name, sequence, attributes, state: seen }: Machine | NodeInfo): void {
    const known = this.#known.get(id)
    const hasLeft = (known?.state === 'left' && known.sequence >= sequence) || this.#hasDeparted(id, sequence)
    // A machine that is away counts as stopped, so no rule about dead machines fires.
    const isStopped = hasLeft || isAway({ state: seen, attributes })
    const state = seen === 'alive' || seen === 'suspect' ? 'alive' : isStopped ? 'left' : seen
    if (known?.state === state && known.sequence === sequence) return
    this.#known.delete(id)
    this.#known.set(id, { id, name, state, sequence, attributes })
  }

  #hasDeparted(id: PeerId, sequence: number): boolean {
    return (this.#ledger.get('departure', id)?.sequence ?? -1) >= sequence
  }
}

export function channelsOf({ attributes }: Machine): readonly string[] {
  const channels = attributes[CHANNELS_ATTRIBUTE]
  return typeof channels === 'object' ? channels : []
}
