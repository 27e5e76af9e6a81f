import type { Attributes, PeerId, Runtime } from '../../../../overlay/index.ts'
import type { SubjectKind } from './changes.ts'
import type { Ledger } from './ledger.ts'
import { channelsOf, type Machine, type Machines } from './machines.ts'
import type { AlertPorts } from './ports.ts'

/** The interval at which one node measures the machines that do not evaluate rules themselves. */
const POLL_MS = 30_000

/** A machine or volume on which this node evaluates the rules. */
export interface Subject {
  readonly kind: SubjectKind
  readonly id: string
  readonly name: string
  readonly sequence: number
  /** Whether it is down. All nodes then evaluate it, and otherwise only one does. */
  readonly isDown: boolean
  readonly attributes: Attributes
}

/** Collects this node's subjects: itself, the volumes that it leads, and whatever is down. */
export class Observer {
  readonly #runtime: Runtime
  readonly #ports: AlertPorts
  readonly #ledger: Ledger
  readonly #machines: Machines
  #polled = new Map<PeerId, Attributes>()
  #pollAtMs = 0

  constructor(runtime: Runtime, ports: AlertPorts, ledger: Ledger, machines: Machines) {
    this.#runtime = runtime
    this.#ports = ports
    this.#ledger = ledger
    this.#machines = machines
  }

  async subjects(): Promise<Subject[]> {
    const [own] = await this.#ports.measure([this.#runtime.self])
    await this.#poll()
    const machines = this.#machines.list().flatMap((machine) => {
      const measured = machine.id === own?.id ? own.attributes : this.#polled.get(machine.id)
      const attributes = machine.state === 'alive' ? measured : machine.attributes
      return attributes ? [machineSubject(machine, attributes)] : []
    })
    return [...machines, ...this.#volumes()]
  }

  async #poll(): Promise<void> {
    const { self, nowMs } = this.#runtime
    const passive = this.#machines.list().filter((one) => one.state === 'alive' && channelsOf(one).length === 0)
    if (passive.length === 0 || this.#machines.participants[0]?.id !== self) return this.#polled.clear()
    if (nowMs < this.#pollAtMs) return
    this.#pollAtMs = nowMs + POLL_MS
    const answers = await this.#ports.measure(passive.map(({ id }) => id))
    this.#polled = new Map(answers.map(({ id, attributes }) => [id, attributes]))
  }

  #volumes(): Subject[] {
    const led = new Map(this.#ports.volumes().map((volume) => [volume.name, volume]))
    for (const { name, replicas } of led.values()) {
      const known = this.#ledger.get('volume', name)
      // Two volumes can share a name after a partition. Their leaders must not overwrite each other for ever.
      const isForeign = known && !known.replicas.includes(this.#runtime.self) && this.#hasQuorum(known.replicas)
      if (isForeign && !replicas.some((id) => known.replicas.includes(id))) led.delete(name)
      else if (replicas.toSorted().join() !== (known?.replicas.join() ?? '')) {
        const atMs = Math.max(Math.floor(this.#runtime.wallMs), (known?.atMs ?? 0) + 1)
        this.#ledger.put({ type: 'volume', name, replicas: replicas.toSorted(), atMs })
      }
    }
    return this.#ledger.list('volume').flatMap(({ name, replicas }): Subject[] => {
      const isDown = !this.#hasQuorum(replicas)
      const measured = isDown ? {} : led.get(name)?.attributes
      // The replicas may all be in another cell, or removed from the grid.
      if (!measured || !replicas.some((id) => this.#machines.get(id))) return []
      const attributes = { ...measured, Name: name, Available: !isDown }
      return [{ kind: 'volume', id: name, name, sequence: 0, isDown, attributes }]
    })
  }

  #hasQuorum(replicas: readonly PeerId[]): boolean {
    const { nodes, authority } = this.#ports
    const isUp = (id: PeerId): boolean => {
      if (this.#machines.get(id) || !nodes.hasSeveralCells?.() || authority.isNodeRemoved(id))
        return this.#machines.isUp(id)
      // Only the volume's own replicas monitor those in other cells.
      return !replicas.includes(this.#runtime.self) || nodes.get(id)?.state !== 'dead'
    }
    return 2 * replicas.filter(isUp).length > replicas.length
  }
}

function machineSubject({ id, name, state, sequence }: Machine, attributes: Attributes): Subject {
  return { kind: 'machine', id, name, sequence, isDown: state !== 'alive', attributes: { ...attributes, State: state } }
}
