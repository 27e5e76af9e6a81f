import { membershipWire } from '../../../overlay/membership/index.ts'
import { samplingWire } from '../../../overlay/sampling/index.ts'
import { guestsWire } from '../../../overlay/secure-sampling/index.ts'
import { selectionWire } from '../../../overlay/selection/index.ts'
import type { SentMessage, Simulation } from '../../engine/index.ts'
import type { QueryGrid } from '../grids/query-grid.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import type { Section } from '../scenario.ts'

/** The wires of roost's upkeep, by their names in the report. */
const ROOST_WIRES = {
  selection: selectionWire.id,
  secureSampling: guestsWire.id,
  sampling: samplingWire.id,
  membership: membershipWire.id,
}

/** A smaller share of unattributed messages does not distort the contacts per query. */
const STRAY_SHARE_MAX = 0.01

/**
 * Measures the encoded size of every message, in the same way for any protocol. Upkeep counts during the measured cycles.
 * Queries count until the last one ends, so that a slow protocol does not look cheap.
 */
export class CostMetrics {
  readonly #grid: QueryGrid
  /** The bytes that each node has sent and received, by its index in the simulation. */
  readonly #nodeBytes = new Map<number, number>()
  /** The bytes of upkeep, by wire id. */
  readonly #wireBytes = new Map<string, number>()
  #cyclesLeft: number
  readonly #seconds: number
  #nodeSeconds = 0
  #upkeepBytes = 0
  #queryBytes = 0
  #queryMessages = 0
  /** The messages on the wires for queries that no query caused. */
  #strayMessages = 0
  #takenBytes = 0

  constructor(simulation: Simulation, grid: QueryGrid, cycles: number) {
    this.#grid = grid
    this.#cyclesLeft = cycles
    this.#seconds = (cycles * CYCLE_MS) / 1_000
    simulation.onSend((message) => this.#count(message, message.to >= 0 && simulation.isUpAt(message.to)))
  }

  /** Records a cycle. Call it at the cycle's end. */
  measure(): void {
    this.#cyclesLeft--
    this.#nodeSeconds += (this.#grid.upCount * CYCLE_MS) / 1_000
  }

  /** Returns the bytes of upkeep since the last call. */
  take(): number {
    const bytes = this.#upkeepBytes - this.#takenBytes
    this.#takenBytes = this.#upkeepBytes
    return bytes
  }

  section(queriesCount: number): Section {
    const busiestBytes = [...this.#nodeBytes.values()].reduce((most, bytes) => Math.max(most, bytes), 0)
    return {
      sentBytesPerNodePerSecond: ratio(this.#upkeepBytes + this.#queryBytes, this.#nodeSeconds),
      upkeepBytesPerNodePerSecond: ratio(this.#upkeepBytes, this.#nodeSeconds),
      busiestNodeBytesPerSecond: busiestBytes / this.#seconds,
      bytesPerQuery: ratio(this.#queryBytes, queriesCount),
      messagesPerQuery: ratio(this.#queryMessages, queriesCount),
      ...(this.#wireBytes.has(selectionWire.id) && { byProtocol: this.#byProtocol() }),
    }
  }

  /** Returns a warning if the contacts per query miss part of the traffic on the wires for queries. */
  warning(): string | false {
    return (
      this.#strayMessages > STRAY_SHARE_MAX * this.#queryMessages &&
      `Contacts and round trips may be too low: ${this.#strayMessages} of ${this.#queryMessages} messages on the protocol's queryWires did not follow from a query. Send upkeep on another wire.`
    )
  }

  /** Divides roost's traffic per node and second among its protocols. */
  #byProtocol(): Record<string, number | null> {
    const upkeep = Object.entries(ROOST_WIRES).map(([name, id]) => [name, this.#wireBytes.get(id) ?? 0] as const)
    const parts = [...upkeep, ['queries', this.#queryBytes] as const]
    return Object.fromEntries(parts.map(([name, bytes]) => [name, ratio(bytes, this.#nodeSeconds)]))
  }

  #count({ wireId, from, to, bytes, isFollowed }: SentMessage, isReceived: boolean): void {
    if (isFollowed || this.#grid.queryWires.includes(wireId)) {
      if (!isFollowed) this.#strayMessages++
      this.#queryBytes += bytes
      this.#queryMessages++
    } else if (this.#cyclesLeft > 0) {
      this.#upkeepBytes += bytes
      this.#wireBytes.set(wireId, (this.#wireBytes.get(wireId) ?? 0) + bytes)
    } else return
    for (const node of isReceived ? [from, to] : [from])
      this.#nodeBytes.set(node, (this.#nodeBytes.get(node) ?? 0) + bytes)
  }
}

function ratio(part: number, whole: number): number | null {
  return whole === 0 ? null : part / whole
}
