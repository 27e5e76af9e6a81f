import { DescriptorChecker } from '../../overlay/descriptor/index.ts'
import type { PeerId } from '../../overlay/env/index.ts'
import { DAEMON_PROBE_TIMEOUTS, membershipWire, type MembershipEvent } from '../../overlay/membership/index.ts'
import { Simulation, type LatencyByName } from '../../sim/engine/index.ts'
import { addGroup } from '../../test/overlay/membership/group.ts'

export interface Conditions {
  readonly name: string
  readonly nodesCount: number
  readonly groupSize: number
  readonly lossShare: number
  /** Fraction of nodes that delay each incoming and outgoing message by up to `SLOW_MS`. */
  readonly slowShare?: number
  /** Fraction of nodes that stall for `STALL_MS` every `STALL_EVERY_MS`. */
  readonly stallingShare?: number
}

export const LATENCY = { minMs: 20, maxMs: 100 }
export const SLOW_MS = 1_000
export const STALL_MS = 4_000
export const STALL_EVERY_MS = 12_000
const KILLED_SHARE = 0.01
const KILL_EVERY_MS = 3_000
const KNOWN_SHARE = 0.99

interface Death {
  readonly atMs: number
  /** Time until the first member detected the failure. `knownMs` is the time until `KNOWN_SHARE` of them had. */
  firstMs: number
  knownMs: number
  knowingCount: number
}

/** A simulated grid of groups that records the membership changes reported by its nodes. */
export class MembershipGrid {
  readonly simulation: Simulation
  readonly slow = new Set<PeerId>()
  readonly stalling = new Set<PeerId>()
  readonly deaths = new Map<PeerId, Death>()
  /** Live nodes that were declared dead, counted once per sequence number. `falseSuspicions` works the same way. */
  readonly falseDeaths = new Map<string, PeerId>()
  readonly falseSuspicions = new Map<string, PeerId>()
  readonly #groups: { readonly ids: readonly PeerId[]; upCount: number }[] = []

  constructor({ nodesCount, groupSize, lossShare }: Conditions, seed: number) {
    const latency: LatencyByName = (from, to, rng) =>
      LATENCY.minMs + (LATENCY.maxMs - LATENCY.minMs) * rng.real() + this.#slownessMs(from, to, rng.real())
    this.simulation = new Simulation({ seed, lossShare, latency })
    const checker = new DescriptorChecker({ countMax: 1 << 20 })
    for (let first = 0; first < nodesCount; first += groupSize) {
      const group = { ids: [] as readonly PeerId[], upCount: Math.min(groupSize, nodesCount - first) }
      const onEvent = (_: PeerId, event: MembershipEvent): void => this.#recordEvent(event, group)
      group.ids = addGroup(this.simulation, group.upCount, onEvent, { checker, membership: DAEMON_PROBE_TIMEOUTS }).ids
      this.#groups.push(group)
    }
  }

  isHealthy(id: PeerId): boolean {
    return !this.slow.has(id) && !this.stalling.has(id)
  }

  bytesSent(): number {
    return this.simulation.traffic().get(membershipWire.id)?.bytes ?? 0
  }

  degradeNodes({ slowShare = 0, stallingShare = 0 }: Conditions): void {
    const { simulation } = this
    const stall = (id: PeerId): void => {
      simulation.pause(id, 'held')
      simulation.act(STALL_MS, () => simulation.resume(id))
      simulation.act(STALL_EVERY_MS, () => stall(id))
    }
    for (const id of simulation.ids) {
      const draw = simulation.rng.real()
      if (draw < slowShare) this.slow.add(id)
      else if (draw < slowShare + stallingShare) {
        this.stalling.add(id)
        simulation.act(simulation.rng.real() * STALL_EVERY_MS, () => stall(id))
      }
    }
  }

  /** Kills `KILLED_SHARE` of each group, one node per group every `KILL_EVERY_MS`. */
  async killSome(): Promise<void> {
    const turnCount = Math.max(1, Math.round(this.#groups[0]!.ids.length * KILLED_SHARE))
    for (let turn = 0; turn < turnCount; turn++) {
      for (const group of this.#groups) {
        const candidates = group.ids.filter((id) => this.simulation.isUp(id) && this.isHealthy(id))
        const id = candidates[this.simulation.rng.below(candidates.length)]!
        const never = Number.POSITIVE_INFINITY
        this.deaths.set(id, { atMs: this.simulation.nowMs, firstMs: never, knownMs: never, knowingCount: 0 })
        this.simulation.crash(id)
        group.upCount--
      }
      await this.simulation.run(KILL_EVERY_MS)
    }
  }

  #recordEvent(event: MembershipEvent, group: { readonly upCount: number }): void {
    if (event.type !== 'changed') return
    const { peer, state, sequence } = event.member
    const death = this.deaths.get(peer)
    if (death === undefined) {
      if (state === 'dead') this.falseDeaths.set(`${peer} ${sequence}`, peer)
      else if (state === 'suspect') this.falseSuspicions.set(`${peer} ${sequence}`, peer)
    } else if (state === 'dead') {
      const afterMs = this.simulation.nowMs - death.atMs
      death.firstMs = Math.min(death.firstMs, afterMs)
      if (++death.knowingCount >= KNOWN_SHARE * group.upCount) death.knownMs = Math.min(death.knownMs, afterMs)
    }
  }

  #slownessMs(from: PeerId, to: PeerId, draw: number): number {
    return this.slow.size === 0 ? 0 : (Number(this.slow.has(from)) + Number(this.slow.has(to))) * SLOW_MS * draw
  }
}
