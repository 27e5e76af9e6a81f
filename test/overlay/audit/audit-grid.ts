import { AuditLog, auditWire, RoostError } from '../../../overlay/index.ts'
import type { AuditDisk, AuditLimits, AuditQuery, AuditSegment, PeerId, RequestEvent } from '../../../overlay/index.ts'
import { Simulation, uniformLatency, type NodeHost } from '../../../sim/engine/index.ts'

export const [ALICE, BOB] = ['A', 'B'].map((letter) => `12D3KooW${letter.repeat(44)}`) as [PeerId, PeerId]

export class MemoryDisk implements AuditDisk {
  /** The text of each segment, by `CHAIN FIRST`. */
  readonly files = new Map<string, string>()
  pending = ''
  /** Makes appends fail halfway. */
  isFull = false
  readonly journal = {
    read: () => this.pending,
    append: (text: string) => void (this.pending += text),
    replace: (text: string) => void (this.pending = text),
  }

  async list(): Promise<AuditSegment[]> {
    return [...this.files].map(([name, text]) => {
      const [chain, first] = name.split(' ')
      return { chain: chain!, first: Number(first), bytes: text.length }
    })
  }

  async read({ chain, first }: AuditSegment): Promise<string> {
    return this.files.get(`${chain} ${first}`) ?? ''
  }

  async append({ chain, first }: AuditSegment, text: string): Promise<void> {
    const name = `${chain} ${first}`
    this.files.set(name, (this.files.get(name) ?? '') + (this.isFull ? text.slice(0, text.length / 2) : text))
    if (this.isFull) throw new RoostError('DISK_FULL', 'the disk is full')
  }

  async remove({ chain, first }: AuditSegment): Promise<void> {
    this.files.delete(`${chain} ${first}`)
  }

  /** Rewrites the lines of every segment. */
  edit(change: (lines: string[]) => string[]): void {
    for (const [name, text] of this.files) this.files.set(name, change(text.trim().split('\n')).join('\n'))
  }
}

export interface GridOptions {
  /** One letter for each node, which names its owner. */
  readonly owners: string
  /** How many of the nodes discovery knows. Default: all. */
  readonly knownCount?: number
  readonly seed?: number
  readonly lossShare?: number
  readonly limits?: AuditLimits
  /** A planted bug. */
  readonly bug?: 'ignores failures' | 'loses the journal'
}

/** Simulated nodes with audit logs. A proof is simply a member's id, and Alice is the admin. */
export class AuditGrid {
  readonly sim: Simulation
  readonly ids: PeerId[]
  readonly disks: MemoryDisk[]
  readonly logs: AuditLog[] = []
  readonly envs: ReturnType<NodeHost['serve']>[] = []
  /** When each node was restored from a backup, if it was. */
  readonly restoredAtMs: number[] = []
  readonly errors: unknown[] = []
  readonly #options: GridOptions

  constructor(options: GridOptions) {
    const { owners, seed = 1, lossShare = 0 } = (this.#options = options)
    const latency = uniformLatency({ minMs: 1, maxMs: 20 })
    this.sim = new Simulation({ seed, codecMode: 'strict', latency, lossShare, duplicateShare: lossShare })
    this.ids = Array.from(owners, () => this.sim.drawId())
    this.disks = this.ids.map(() => new MemoryDisk())
    for (const [at, id] of this.ids.entries()) this.sim.addNode({ id, mount: (node) => this.#mount(node, at) })
  }

  /** Records one of Bob's actions, and gives it time to be copied. */
  async record(at: number, event: Partial<RequestEvent>, waitMs = 2_000): Promise<void> {
    this.logs[at]!.record({ action: 'job.submit', member: BOB, ...event })
    await this.sim.run(waitMs)
  }

  search(at: number, query: Partial<AuditQuery> = {}, reader = ALICE): ReturnType<AuditLog['search']> {
    return this.sim.runTask(() => this.logs[at]!.search(reader, { count: 10_000, ...query }), 600_000)
  }

  async objects(...args: Parameters<AuditGrid['search']>): Promise<(string | undefined)[]> {
    return (await this.search(...args)).entries.map(({ object }) => object)
  }

  verify(at: number, reader = ALICE): ReturnType<AuditLog['verify']> {
    return this.sim.runTask(() => this.logs[at]!.verify(reader), 600_000)
  }

  /** Returns the running nodes whose segments contain a text. */
  holdersOf(text: string): number[] {
    const has = (at: number): boolean => [...this.disks[at]!.files.values()].some((file) => file.includes(text))
    return [...this.ids.keys()].filter((at) => this.sim.isUp(this.ids[at]!) && has(at))
  }

  crash(at: number): void {
    this.sim.crash(this.ids[at]!)
    if (this.#options.bug === 'loses the journal') this.disks[at]!.pending = ''
    this.#announce(at)
  }

  async restart(at: number): Promise<void> {
    if (this.sim.isUp(this.ids[at]!)) this.crash(at)
    this.sim.restart(this.ids[at]!)
    await this.sim.run(1)
    this.#announce(at)
  }

  #announce(changed: number): void {
    if (this.#options.bug === 'ignores failures') return
    for (const [at, id] of this.ids.entries()) if (this.sim.isUp(id)) this.logs[at]!.nodeChanged(this.ids[changed]!)
  }

  #mount(node: NodeHost, at: number): void {
    const { owners, limits } = this.#options
    const serve = (_wire: unknown, service: any): any => (this.envs[at] = node.serve(auditWire, service))
    this.logs[at] = new AuditLog(
      { serve },
      {
        grid: 'lab',
        restoredAtMs: this.restoredAtMs[at],
        disk: this.disks[at]!,
        ...(limits && { limits }),
        allNodes: async () => this.ids.map((id) => ({ id, state: this.sim.isUp(id) ? 'alive' : 'dead' })),
        fanOut: 4,
        nodes: () => this.ids.slice(0, this.#options.knownCount).map((id) => ({ id, isUp: this.sim.isUp(id) })),
        sponsorOf: (id) => owners[this.ids.indexOf(id)],
        withNames: (text) => text.replaceAll(BOB, 'bob'),
        authenticate: (member) => ({ member, isAdmin: member === ALICE }),
        onError: (error) => this.errors.push(error),
      },
    )
  }
}
