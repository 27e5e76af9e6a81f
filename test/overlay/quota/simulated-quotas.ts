import {
  LedgerHost,
  Quotas,
  type ActOf,
  type PeerId,
  type QuotaLimits,
  type QuotaRoster,
} from '../../../overlay/index.ts'
import type { LedgerHostDependencies } from '../../../overlay/quota/ledger-host.ts'
import type { Simulation } from '../../../sim/engine/index.ts'
import { SILENT } from '../../../sim/groups/index.ts'

type Parts = Pick<LedgerHostDependencies, 'runtime' | 'groups' | 'nodes' | 'sleep'>
type Target = Pick<ActOf<'quota'>, 'member' | 'group'>

/** Runs the real ledger on simulated daemons. Their roster is shared, because its gossip has its own simulation. */
export class SimulatedQuotas {
  readonly daemons = new Map<PeerId, Parts & { readonly quotas: Quotas; readonly listeners: Set<() => void> }>()
  readonly removed = new Set<PeerId>()
  #view: QuotaRoster = {
    quotas: [],
    ledger: undefined,
    groups: new Map(),
    members: new Map(),
    handovers: new Map(),
  }
  readonly #sim: () => Simulation

  constructor(sim: () => Simulation) {
    this.#sim = sim
  }

  start(parts: Parts): Quotas {
    const listeners = new Set<() => void>()
    const view = (): QuotaRoster => this.#view
    const roster = {
      get view() {
        return view()
      },
      watch(listener: () => void) {
        listeners.add(listener)
        return () => listeners.delete(listener)
      },
    }
    const quotas = new Quotas({ ...parts, roster, groups: { client: promptClient(parts) } })
    void new LedgerHost({
      ...parts,
      quotas,
      log: SILENT,
      isRemoved: (id) => this.removed.has(id),
      isNeutral: () => true,
      discard: () => {},
    }).start()
    this.daemons.set(parts.runtime.self, { ...parts, quotas, listeners })
    return quotas
  }

  async createLedger(node: PeerId): Promise<void> {
    const createdAtMs = Math.floor(this.daemons.get(node)!.runtime.wallMs)
    await this.change({ ledger: { type: 'ledger', name: String(createdAtMs), node, createdAtMs, replaces: [] } })
    await this.#sim().run(5_000)
  }

  set(target: Target, limits?: QuotaLimits): Promise<void> {
    const others = this.#view.quotas.filter(({ member, group }) => member !== target.member || group !== target.group)
    return this.change({ quotas: limits ? [...others, { type: 'quota', ...target, limits, replaces: [] }] : others })
  }

  async change(fields: Partial<QuotaRoster>): Promise<void> {
    const sim = this.#sim()
    sim.act(0, () => {
      this.#view = { ...this.#view, ...fields }
      for (const [id, { listeners }] of this.daemons) if (sim.isUp(id)) for (const listener of listeners) listener()
    })
    await sim.run(2_500)
  }

  /** Returns the ledger's figures for a member's own account, in its units. */
  async use(member: PeerId) {
    const { quotas, runtime } = this.#anyDaemon
    const query = {
      type: 'use',
      accounts: [quotas.rules.ownAccount(member)!],
      wallMs: Math.floor(runtime.wallMs),
    } as const
    return (await this.#sim().runTask(() => quotas.read(query), 10_000)).uses[0]!
  }

  async replicas(): Promise<readonly PeerId[]> {
    return (await this.#sim().runTask(() => this.#anyDaemon.quotas.read({ type: 'status' }), 10_000)).replicas
  }

  get #anyDaemon() {
    return [...this.daemons].find(([id]) => this.#sim().isUp(id))![1]
  }
}

/** The simulator runs promise callbacks only after calls and sleeps, so a local replica's reply needs a sleep to be noticed. */
function promptClient({ groups, sleep }: Parts): Parts['groups']['client'] {
  return <Command, Reply, Query>(...args: Parameters<typeof groups.client<Command, Reply, Query>>) => {
    const client = groups.client<Command, Reply, Query>(...args)
    const execute = client.execute.bind(client)
    client.execute = (command, options) => {
      for (const delayMs of [10, 20, 50, 100]) sleep(delayMs).catch(() => {})
      return execute(command, options)
    }
    const read = client.read.bind(client)
    client.read = (query, options) => {
      for (const delayMs of [5, 50]) sleep(delayMs).catch(() => {})
      return read(query, options)
    }
    return client
  }
}
