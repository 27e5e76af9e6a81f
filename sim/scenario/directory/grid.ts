import type { GossipDiscovery } from '../../../overlay/discovery/index.ts'
import type { PeerId } from '../../../overlay/env/index.ts'
import { DiscoveryGrid } from '../grids/discovery-grid.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import type { ScenarioContext } from '../scenario.ts'
import type { Job, NodeCounts, Testbed, TestbedNode } from './testbed.ts'

/** How far discovery's clock may run ahead of the testbed's. */
const LOCKSTEP_MS = 50
/** Users turn only to nodes that have been up this long, as in the other scenarios. */
const SETTLED_MS = 2 * CYCLE_MS
const JOIN_RETRY_MS = 1_000

/** One run of a machine. */
export interface Member {
  readonly id: PeerId
  readonly node: TestbedNode
  readonly startedMs: number
  /** When it crashed, or Infinity while it is up. */
  endedMs: number
}

/** A grid whose nodes run discovery in the simulator's engine, and everything else in the testbed. */
export class DirectoryGrid extends DiscoveryGrid {
  readonly jobs: Map<string, Job> = new Map()
  departuresCount: number = 0
  readonly #testbed: Testbed
  readonly #members = new Map<PeerId, Member>()
  /** The counts of the nodes that have crashed. */
  readonly #departed: NodeCounts[] = []
  readonly #started = new WeakSet<GossipDiscovery>()

  constructor({ simulation, settings }: ScenarioContext, testbed: Testbed) {
    const keepsDisks = settings.churn !== undefined && settings.churn.kind !== 'share'
    super(simulation, { population: settings.population!, tuning: settings.tuning, keepsDisks })
    this.#testbed = testbed
  }

  /** The time since the testbed's first nodes started. */
  get nowMs(): number {
    return this.#testbed.nowMs
  }

  get members(): Member[] {
    return [...this.#members.values()]
  }

  /** Returns the counts of every node that has ever run. */
  allCounts(): NodeCounts[] {
    return [...this.#departed, ...this.members.map(({ node }) => node.counts)]
  }

  /** Returns a node if it is up. */
  member(id: PeerId | undefined): Member | undefined {
    return id === undefined ? undefined : this.#members.get(id)
  }

  /** Draws a settled node other than these, if there is one. */
  drawMember(...except: readonly (PeerId | undefined)[]): Member | undefined {
    const settled = this.members.filter(
      ({ id, startedMs }) => this.nowMs - startedMs >= SETTLED_MS && !except.includes(id),
    )
    return settled.length === 0 ? undefined : settled[this.simulation.rng.below(settled.length)]
  }

  /** Advances discovery and the testbed together. */
  async advance(ms: number): Promise<void> {
    for (const untilMs = this.nowMs + ms; this.nowMs < untilMs;) {
      await this.#startNewNodes()
      await this.simulation.run(LOCKSTEP_MS)
      await this.#testbed.advance(LOCKSTEP_MS)
    }
  }

  override crash(index: number): void {
    const member = this.#members.get(this.idAt(index))
    super.crash(index)
    if (member === undefined) return
    this.#members.delete(member.id)
    this.#departed.push(member.node.counts)
    this.departuresCount++
    member.endedMs = this.nowMs
    member.node.crash()
  }

  protected override newId(index: number): PeerId {
    return this.#testbed.idOf(index)
  }

  async #startNewNodes(): Promise<void> {
    const added: Member[] = []
    for (const index of this.up) {
      const discovery = this.discoveryAt(index)
      if (this.#started.has(discovery)) continue
      this.#started.add(discovery)
      const node = await this.#testbed.start({ index, discovery, jobs: this.jobs })
      added.push({ id: this.idAt(index), node, startedMs: this.nowMs, endedMs: Infinity })
    }
    for (const member of added) this.#members.set(member.id, member)
    for (const member of added) this.#join(member)
  }

  /** Connects a node to a random other one, as joining with a ticket does. */
  #join(member: Member): void {
    const contact = this.draw(2).find((index) => this.idAt(index) !== member.id)
    if (contact === undefined || member.endedMs < Infinity) return
    member.node
      .connect(this.idAt(contact), this.addressesOf(contact))
      .catch(() => this.simulation.act(JOIN_RETRY_MS, () => this.#join(member)))
  }
}
