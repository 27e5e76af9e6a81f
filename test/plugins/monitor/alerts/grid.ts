import {
  Alerting,
  alertsWire,
  CHANGE_ACTION,
  keyOf,
  RULE_DEFAULTS,
  searchesOf,
  storedStateShape,
} from '../../../../plugins/monitor/alerts/protocol/index.ts'
import type {
  AlertPorts,
  Change,
  Delivery,
  LedVolume,
  Outcome,
  RuleDefinition,
} from '../../../../plugins/monitor/alerts/protocol/index.ts'
import {
  createDiscovery,
  DAEMON_PROBE_TIMEOUTS,
  type AttributeValue,
  type Discovery,
} from '../../../../overlay/index.ts'
import { Simulation, type NodeHost } from '../../../../sim/engine/index.ts'

export const MINUTE_MS = 60_000
export const WEBHOOK = { type: 'webhook', to: 'https://example.org/hook' } as const

export interface GridOptions {
  readonly seed?: number
  readonly lossShare?: number
  /** Each node's channels. A node without any does not run the protocol. */
  readonly channels?: (index: number) => string[]
  readonly cells?: { readonly cellCountMin: number; readonly cellCountMax: number }
  /** Plants a bug in each new instance. */
  readonly tamper?: (alerting: Alerting, ports: AlertPorts) => void
}

/** Runs alerting and the real failure detector on virtual time. Each node has its own member; the first is the admin. */
export class AlertGrid {
  readonly simulation: Simulation
  readonly ids: string[]
  readonly members: string[]
  readonly nodes: Alerting[] = []
  readonly readings: Record<string, AttributeValue>[] = []
  readonly volumes: LedVolume[][] = []
  /** The revoked nodes and members. */
  readonly removed = new Set<string>()
  readonly received: { readonly by: number; readonly key: string; readonly text: string }[] = []
  answer: (by: number, delivery: Delivery) => Outcome | Promise<Outcome> = () => ({ state: 'sent' })
  allowsDuplicates = false
  readonly #options: GridOptions
  readonly #hosts: NodeHost[] = []
  readonly #discoveries: Discovery[] = []

  /** Starts a grid whose admin has a default webhook, unless `isQuiet`. */
  static async start(count: number, options: GridOptions & { readonly isQuiet?: true } = {}): Promise<AlertGrid> {
    const grid = new AlertGrid(count, options)
    await grid.run(1)
    if (!options.isQuiet) await grid.change(0, { type: 'notify', targets: [WEBHOOK] })
    return grid
  }

  constructor(count: number, options: GridOptions) {
    const { seed = 1, lossShare = 0 } = (this.#options = options)
    const replay = 'npx vitest run test/plugins/monitor/alerts'
    const simulation = (this.simulation = new Simulation({
      seed,
      lossShare,
      duplicateShare: lossShare,
      wallSkewMsMax: 2_000,
      replay,
    }))
    this.ids = Array.from({ length: count }, () => simulation.drawId())
    this.members = this.ids.map(() => simulation.drawId())
    for (const [index, id] of this.ids.entries()) simulation.addNode({ id, mount: (host) => this.#mount(host, index) })
    const duplicate = (): string | undefined =>
      this.received.find(({ key }, at) => this.received.findIndex((one) => one.key === key) < at)?.text
    simulation.invariant('sent at most once', () => (this.allowsDuplicates ? undefined : duplicate()), {
      everyMs: 5_000,
    })
  }

  /** The notifications that have arrived, such as `firing busy n1`. */
  get texts(): string[] {
    return this.received.map(({ text }) => text)
  }

  get bytesSent(): number {
    return this.simulation.traffic().get(alertsWire.id)?.bytes ?? 0
  }

  run(minutes: number): Promise<void> {
    return this.simulation.run(minutes * MINUTE_MS)
  }

  crash(...indexes: number[]): void {
    for (const index of indexes) this.simulation.crash(this.ids[index]!)
  }

  restart(...indexes: number[]): void {
    for (const index of indexes) this.simulation.restart(this.ids[index]!)
  }

  async shutDown(index: number): Promise<void> {
    this.#discoveries[index]!.leave()
    await this.simulation.run(300)
    this.crash(index)
  }

  /** Signs a change as a node's member, and returns whether that node accepts it. */
  change(index: number, body: Change): Promise<boolean> {
    const [node, atMs] = [this.nodes[index]!, Math.floor(this.#hosts[index]!.runtime.wallMs)]
    const statement = { action: CHANGE_ACTION, body, atMs, nonce: new Uint8Array(16) }
    const signed = {
      statement,
      signer: this.members[index]!,
      certificate: new Uint8Array(),
      signature: new Uint8Array(64),
    }
    return this.simulation.runTask(async () => {
      const isAccepted = node.ledger.put({ type: 'change', signed })
      node.ledger.prune()
      await node.flush()
      return isAccepted
    }, MINUTE_MS)
  }

  addRule(name: string, parts: Partial<RuleDefinition> & { when: string }, index = 0): Promise<boolean> {
    return this.change(index, {
      type: 'rule',
      name,
      rule: { ...RULE_DEFAULTS, cooldownMs: 0, createdAtMs: 1, ...parts },
    })
  }

  /** Checks that the running nodes agree, and then send nothing for five minutes. */
  async requireAtRest(): Promise<void> {
    const digests = this.nodes.flatMap((node, at) => (this.simulation.isUp(this.ids[at]!) ? [node.ledger.digest] : []))
    this.simulation.require('ledgers converge', new Set(digests).size === 1, digests.join())
    const { bytesSent } = this
    await this.run(5)
    this.simulation.require('silent at rest', this.bytesSent === bytesSent, `${this.bytesSent - bytesSent} bytes`)
  }

  #mount(host: NodeHost, index: number): void {
    const channels = this.#options.channels?.(index) ?? ['webhook']
    const addresses = ['/memory/1']
    const nodes = createDiscovery(
      { host, onAddress: () => {} },
      {
        name: `n${index}`,
        addresses,
        attributes: { Disk: 100, ...(channels.length > 0 && { AlertChannels: channels }) },
        seeds: this.ids.filter((peer) => peer !== host.self).map((peer) => ({ peer, addresses })),
        selection: this.#options.cells ?? {},
        membership: DAEMON_PROBE_TIMEOUTS,
      },
    )
    this.readings[index] ??= {}
    nodes.offer('test', () => ({ Load: 0, FreeDisk: 50, ...this.readings[index] }))
    this.#hosts[index] = host
    this.#discoveries[index] = nodes
    if (channels.length === 0) return
    const ports: AlertPorts = {
      nodes,
      log: { info() {}, warn() {} },
      authority: {
        isAuthentic: ({ signer }) => !this.removed.has(signer),
        isAdmin: (member) => member === this.members[0],
        sponsorOf: (node) => this.members[this.ids.indexOf(node)],
        isNodeRemoved: (node) => this.removed.has(node),
      },
      ...searchesOf(nodes),
      volumes: () => this.volumes[index] ?? [],
      send: async (delivery, _recipient, rule) => {
        const outcome = await this.answer(index, delivery)
        const text = `${delivery.event} ${rule?.name} ${delivery.subject}`
        if (outcome.state === 'sent') this.received.push({ by: index, key: keyOf(delivery), text })
        return outcome
      },
      save: async (state) => host.disk.write('alerts', state),
    }
    const stored = host.disk.read('alerts')
    this.nodes[index] = new Alerting(host, ports, stored ? storedStateShape(stored, 'stored') : undefined)
    this.#options.tamper?.(this.nodes[index], ports)
  }
}
