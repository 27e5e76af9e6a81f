import { runTask } from '../util/index.ts'
import type { Nodes } from '../discovery/index.ts'
import type { Log, PeerId, Runtime } from '../env/index.ts'
import { replicasOf, type Groups, type GroupState } from '../replica/index.ts'
import type { ActOf } from '../roster/index.ts'
import { ReplicaPlacement } from '../small-groups/index.ts'
import { QuotaLedger } from './ledger.ts'
import { ACCOUNTS_COUNT_MAX, CARRIED_COUNT_MAX, LEDGER_KIND } from './messages.ts'
import { LEDGER_ASK_MS, type Quotas } from './quotas.ts'

/** The attribute of the nodes that enforce quotas. It appears once the grid has a ledger. */
export const QUOTAS_ATTRIBUTE = 'Quotas'
/** The attribute of the nodes that have a replica of the ledger. */
export const LEDGER_REPLICA_ATTRIBUTE = 'QuotaLedger'

/** The interval between maintenance rounds. It is shorter at first, while the other nodes learn of a new ledger. */
const ROUND_MS = 5_000
const FIRST_ROUND_MS = 100
/** The interval between expiry commands while no unit is counted. */
const IDLE_EXPIRY_MS = 3_600_000
/** The age beyond which a statement no longer makes its node create the ledger. */
const CREATE_MS_MAX = 600_000
const CANDIDATES_COUNT = 32
const ASK = { timeoutMs: LEDGER_ASK_MS } as const

export interface LedgerHostDependencies {
  readonly quotas: Quotas
  readonly runtime: Runtime
  readonly groups: Groups
  readonly nodes: Nodes
  readonly log: Log
  /** Rejects when the node stops. */
  sleep(delayMs: number): Promise<void>
  /** Returns whether a node has left the grid for good. */
  isRemoved(node: PeerId): boolean
  /** Returns whether a node is preferred as a replica, because no member with a quota controls it. */
  isNeutral(node: PeerId): boolean
  /** Deletes this node's replica of a ledger, if the roster has replaced that ledger. */
  discard(group: GroupState): void
}

/** Hosts a replica of the quota ledger. On the leader, it also expires grants and keeps the ledger on three nodes. */
export class LedgerHost {
  readonly #parts: LedgerHostDependencies
  readonly #placement: ReplicaPlacement
  /** The state machines of this node's replicas, oldest first. */
  #ledgers: QuotaLedger[] = []
  /** The ledgers that this node must not create, because it may have done so before. */
  readonly #known = new Set<string | undefined>()
  #maintained: string | undefined
  #expiredMs = -Infinity

  constructor(parts: LedgerHostDependencies) {
    this.#parts = parts
    this.#placement = new ReplicaPlacement(parts, {
      isUnfit: parts.isRemoved,
      isPreferred: parts.isNeutral,
      search: () => this.#findHosts(),
      confirm: (candidates) => this.#findHosts(new Set(candidates)),
    })
    this.#known.add(parts.quotas.rules.ledger?.name)
  }

  /** Opens the stored replicas. No timer runs until the roster names a ledger. */
  async start(): Promise<void> {
    const { groups, nodes, quotas, runtime } = this.#parts
    const make = (): QuotaLedger => {
      const ledger = new QuotaLedger({ runtime, replicas: () => replicasOf(this.#group?.configuration) })
      this.#ledgers.push(ledger)
      return ledger
    }
    await groups.register(LEDGER_KIND, make, { hasDynamicVotes: true })
    nodes.offer('quota', () =>
      quotas.rules.ledger ? { [QUOTAS_ATTRIBUTE]: true, ...(this.#group && { [LEDGER_REPLICA_ATTRIBUTE]: true }) } : {},
    )
    quotas.watch(() => {
      const { ledger } = quotas.rules
      if (ledger?.name === this.#maintained) return
      this.#maintained = ledger?.name
      if (ledger) void this.#maintain(ledger)
    })
  }

  async #findHosts(among?: ReadonlySet<PeerId>): Promise<PeerId[]> {
    const query = { where: `${QUOTAS_ATTRIBUTE} == true`, count: Math.min(among?.size ?? Infinity, CANDIDATES_COUNT) }
    const { candidates } = await this.#parts.nodes.find(query, { ...ASK, ...(among && { among }) })
    return candidates.map(({ id }) => id)
  }

  get #group(): GroupState | undefined {
    return this.#parts.groups.list().find(({ kind, name }) => kind === LEDGER_KIND && name === this.#maintained)
  }

  #maintain(stated: ActOf<'ledger'>): Promise<void> {
    const { groups, runtime } = this.#parts
    const { name, node, createdAtMs } = stated
    let mustCreate = node === runtime.self && !this.#known.has(name)
    this.#known.add(name)
    let roundsCount = 0
    const intervalMs = (): number => Math.min(ROUND_MS, FIRST_ROUND_MS * 1.5 ** (roundsCount - 1))
    const isWanted = (): boolean => this.#maintained === name
    const options = { name: 'quota ledger replication', intervalMs, firstDelayMs: 0, keepsPace: true, isWanted }
    return runTask(this.#parts, options, async () => {
      roundsCount++
      mustCreate &&= !this.#group && Math.abs(runtime.wallMs - createdAtMs) < CREATE_MS_MAX
      if (mustCreate) await groups.create(LEDGER_KIND, name)
      await this.#round(name)
    })
  }

  async #round(name: string): Promise<void> {
    const { groups, quotas, discard } = this.#parts
    const group = this.#group
    if (group?.role === 'leader' && group.name === name) {
      const ledger = this.#ledgers.findLast((one) => one.name === name)
      await (ledger ? this.#expire(ledger) : this.#open(name))
      await this.#placement.step(group, quotas.client)
    }
    const others = groups.list().filter((one) => one.kind === LEDGER_KIND && one.name !== name)
    if (others.length === 0) return
    // Keep an earlier ledger until its successor works, because another recovery would need its history.
    await quotas.read({ type: 'status' })
    for (const other of others) discard(other)
    const kept = new Set([undefined, ...groups.list().map((one) => one.name)])
    this.#ledgers = this.#ledgers.filter((one) => kept.has(one.name))
  }

  /** Opens a new ledger, with the core time from this node's replica of the previous one. */
  async #open(name: string): Promise<void> {
    const {
      quotas: { client },
      runtime,
    } = this.#parts
    const previous = this.#ledgers.findLast((one) => one.name !== undefined)
    const days = previous?.compute.history(Math.floor(runtime.wallMs)) ?? []
    while (days.length > 0) await client.execute({ type: 'carry', days: days.splice(0, CARRIED_COUNT_MAX) }, ASK)
    await client.execute({ type: 'create', name }, ASK)
  }

  async #expire({ compute }: QuotaLedger): Promise<void> {
    const { quotas, runtime, isRemoved } = this.#parts
    const holders = new Set(compute.allocations.entries().map(([, { node }]) => node))
    if (holders.size === 0 && runtime.nowMs < this.#expiredMs + IDLE_EXPIRY_MS) return
    const removed = [...holders].filter(isRemoved).slice(0, ACCOUNTS_COUNT_MAX)
    await quotas.client.execute({ type: 'expire', wallMs: Math.floor(runtime.wallMs), removed }, ASK)
    this.#expiredMs = runtime.nowMs
  }
}
