import { describe, expect, test, vi } from 'vitest'
import { RoostError, shape, type PeerId } from '../../../overlay/index.ts'
import {
  GROUP_COUNT_MAX,
  MemoryDisk,
  replicaCallWire,
  Replicas,
  replicaWire,
  type DefinedValue,
  type ReplicaEvent,
  type ReplicaParts,
  type ReplicaReply,
  type ReplicaRequest,
} from '../../../overlay/replica/index.ts'
import { constantLatency, DiskTimers, diskWire, Simulation, type NodeHost } from '../../../sim/engine/index.ts'
import { Notes } from './notes.ts'

describe('the groups of a node', () => {
  const GROUPS = Array.from({ length: 50 }, (_, index) => `group ${index}`)

  test('share their heartbeats', async () => {
    const grid = new Grid(3)
    const [creator, ...others] = grid.nodes
    for (const group of GROUPS) creator!.create(group, others)
    await grid.sim.run(20_000)
    for (const group of GROUPS) expect(creator!.replicas.status(group)!.configuration.voters).toHaveLength(3)
    const before = grid.sim.counts.sent
    await grid.sim.run(10_000)
    // 50 heartbeats to each of two followers, plus their replies.
    expect(grid.sim.counts.sent - before).toBeLessThanOrEqual(200)
  })

  test('all transfer leadership when the node resigns', async () => {
    const grid = new Grid(3)
    const [creator, ...others] = grid.nodes
    for (const group of GROUPS) creator!.create(group, others)
    await grid.sim.run(20_000)
    let isDone = false
    grid.sim.act(0, () => creator!.replicas.resign(() => (isDone = true)))
    expect(await grid.sim.until(() => isDone, 1_000)).toBe(true)
    await grid.sim.run(100)
    for (const group of GROUPS) {
      expect(creator!.replicas.status(group)!.role).toBe('follower')
      expect(others.filter(({ replicas }) => replicas.status(group)!.role === 'leader')).toHaveLength(1)
    }
  })

  test('are limited in number and cannot be opened twice', () => {
    const [node] = new Grid(1).nodes
    for (let count = 0; count < GROUP_COUNT_MAX; count++) node!.create(`group ${count}`, [])
    expect(() => node!.create('one more', [])).toThrow(expect.objectContaining({ code: 'BUSY' }))
    node!.replicas.close('group 7')
    expect(() => node!.create('group 8', [])).toThrow(expect.objectContaining({ code: 'CONFLICT' }))
    node!.create('one more', [])
  })

  test('are not opened automatically; the host receives rate-limited invitations', async () => {
    const grid = new Grid(2, { opens: false })
    const [creator, other] = grid.nodes
    creator!.create('group', [other!])
    await grid.sim.run(10_000)
    const invitations = other!.events.filter(({ type }) => type === 'invited')
    expect(invitations).toContainEqual({ type: 'invited', group: 'group', from: creator!.id })
    expect(invitations.length).toBeGreaterThan(5)
    expect(invitations.length).toBeLessThan(12)
  })

  test('accept membership changes only from members', async () => {
    const grid = new Grid(2)
    const [creator, outsider] = grid.nodes
    creator!.create('group', [])
    await grid.sim.run(1_000)
    const add = { type: 'change', group: 'group', action: 'add', peer: outsider!.id } as const
    expect(await grid.ask(outsider!.id, creator!, add)).toMatchObject({ type: 'failed', error: { code: 'DENIED' } })
    expect(await grid.ask(creator!.id, creator!, add)).toEqual({ type: 'done', result: null })
    expect(creator!.replicas.status('group')!.configuration.voters).toHaveLength(2)
  })

  test("confirm a non-member's own removal but do not let it remove others", async () => {
    const grid = new Grid(2)
    const [creator, former] = grid.nodes
    creator!.create('group', [])
    await grid.sim.run(1_000)
    const remove = (peer: string) =>
      grid.ask(former!.id, creator!, { type: 'change', group: 'group', action: 'remove', peer })
    expect(await remove(former!.id)).toEqual({ type: 'done', result: null })
    expect(await remove(creator!.id)).toMatchObject({ type: 'failed', error: { code: 'DENIED' } })
  })

  test('close on a disk failure and notify the host', async () => {
    const grid = new Grid(1)
    const [node] = grid.nodes
    node!.create('group', [])
    await grid.sim.run(1_000)
    node!.disk('group').failNext = true
    const reply = grid.ask(node!.id, node!, { type: 'open', group: 'group' })
    expect(await reply).toMatchObject({ type: 'not-leader' })
    expect(node!.events.at(-1)).toMatchObject({ type: 'failed', error: { code: 'STORE_FAILED' } })
    expect(node!.replicas.groups).toEqual([])
  })

  test('stop at a committed command that their version cannot read, while the others go on', async () => {
    const grid = new Grid(3)
    const [leader, other, older] = grid.nodes
    older!.makeService = () => notesWith(shape.union({ put: shape.record({ key: text, text }) }))
    leader!.create('group', [other!, older!])
    await grid.sim.run(10_000)
    const send = await grid.openSession(leader!)
    expect(await send({ type: 'append', key: 'a', text: 'new' })).toEqual({ type: 'done', result: 'new' })
    await grid.sim.run(2_000)
    const failure = older!.events.find(({ type }) => type === 'failed')
    expect(failure).toMatchObject({ error: { code: 'REPLICA_OUTDATED' } })
    expect(await send({ type: 'append', key: 'a', text: 'er' })).toEqual({ type: 'done', result: 'newer' })
  })

  test('migrate once, at the first entry of an upgraded leader, and then take a snapshot', async () => {
    const grid = new Grid(3)
    const [leader, ...others] = grid.nodes
    leader!.create('group', others)
    await grid.sim.run(10_000)
    await (
      await grid.openSession(leader!)
    )({ type: 'put', key: 'a', text: 'stored' })
    await grid.sim.run(2_000)
    const cores = grid.nodes.map(({ replicas }) => replicas.replica('group')!.core)
    const runs = cores.map(({ machine: { service } }) => {
      const run = vi.fn()
      Object.assign(service, { migration: { format: 1, command: service.command, apply: vi.fn(), run } })
      return run
    })
    expect(cores.map(({ snapshot }) => snapshot)).toEqual([undefined, undefined, undefined])

    for (const [from, to] of [
      [leader!, others[0]!],
      [others[0]!, leader!],
    ] as const) {
      await grid.ask(from.id, from, { type: 'hand-over', group: 'group', to: to.id })
      await grid.sim.run(5_000)
      expect(to.replicas.status('group')!.role).toBe('leader')
    }
    expect(runs.map((run) => run.mock.calls.length)).toEqual([1, 1, 1])
    for (const { snapshot, machine } of cores) expect(snapshot!.index).toBeGreaterThanOrEqual(machine.migratedIndex)
    const send = await grid.openSession(leader!)
    expect(await send({ type: 'append', key: 'a', text: '!' })).toEqual({ type: 'done', result: 'stored!' })
  })

  test('refuse a command that their own validator could not read back', async () => {
    const grid = new Grid(1)
    const [node] = grid.nodes
    node!.makeService = () => notesWith((value) => ({ type: 'put', key: text(value, 'key'), text: '' }))
    node!.create('group', [])
    await grid.sim.run(1_000)
    const send = await grid.openSession(node!)
    expect(await send('a')).toMatchObject({ type: 'failed', error: { code: 'MESSAGE_MALFORMED' } })
    await grid.sim.run(1_000)
    expect(node!.replicas.groups).toEqual(['group'])
  })
})

const text = shape.text(100)
const notesWith = (command: (value: unknown, path: string) => unknown): Notes => Object.assign(new Notes(), { command })

/** Simulated nodes that can host many groups, on disks with 1 ms latency. */
class Grid {
  readonly sim = new Simulation({ seed: 1, latency: constantLatency(1) })
  readonly nodes: GridNode[] = []

  constructor(nodeCount: number, { opens = true }: { readonly opens?: boolean } = {}) {
    for (let count = 0; count < nodeCount; count++) {
      const node = new GridNode(opens)
      this.nodes.push(node)
      node.id = this.sim.addNode({ mount: (host) => node.mount(host) })
    }
  }

  ask(from: PeerId, of: GridNode, request: ReplicaRequest): Promise<ReplicaReply> {
    return this.sim.runTask(() => of.replicas.answer(from, request), 10_000)
  }

  /** Returns a function that sends commands to a node's own replica. */
  async openSession(node: GridNode): Promise<(command: DefinedValue) => Promise<ReplicaReply>> {
    const { session } = (await this.ask(node.id, node, { type: 'open', group: 'group' })) as { session: number }
    let sequence = 0
    return (command) =>
      this.ask(node.id, node, { type: 'command', group: 'group', session, sequence: ++sequence, settled: 1, command })
  }
}

class GridNode {
  readonly replicas = new Replicas()
  readonly events: ReplicaEvent[] = []
  readonly #opens: boolean
  readonly #disks = new Map<string, FailingDisk>()
  readonly #timers = new DiskTimers()
  id: PeerId = ''
  makeService = (): Notes => new Notes()

  constructor(opens: boolean) {
    this.#opens = opens
  }

  mount(host: NodeHost): void {
    host.mount(diskWire, this.#timers, () => undefined)
    host.mount(replicaWire, this.replicas, (event) => {
      this.events.push(event)
      if (event.type === 'invited' && this.#opens) this.replicas.open(event.group, this.#parts(event.group), undefined)
    })
    host.serve(replicaCallWire, this.replicas)
  }

  create(group: string, learners: readonly GridNode[]): void {
    this.replicas.create(group, this.#parts(group), { learners: learners.map(({ id }) => id) })
  }

  disk(group: string): FailingDisk {
    return this.#disks.get(group)!
  }

  #parts(group: string): ReplicaParts {
    const disk = new FailingDisk(this.#timers)
    this.#disks.set(group, disk)
    return { service: this.makeService(), storage: disk.storage }
  }
}

/** A disk whose writes fail while `failNext` is set. */
class FailingDisk {
  failNext = false
  readonly storage: ReplicaParts['storage']

  constructor(timers: DiskTimers) {
    const storage = new MemoryDisk().storage({ after: (delayMs, run) => timers.after(delayMs, run), delayMs: () => 1 })
    this.storage = {
      readChunk: storage.readChunk,
      persist: (write, settled) => {
        if (!this.failNext) return storage.persist(write, settled)
        timers.after(1, () => settled(new RoostError('STORE_FAILED', 'the disk is broken')))
      },
    }
  }
}
