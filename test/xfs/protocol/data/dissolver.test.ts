// @module-tag slow
import { afterEach, expect, test, vi } from 'vitest'
import { Abort, GroupDissolution, replicasOf, type PeerId } from '../../../../overlay/index.ts'
import { Simulation } from '../../../../sim/engine/index.ts'
import { FileMachine, memberAt, type FileDaemon } from '../../../../sim/files/file-machine.ts'
import { CatalogState } from '../../../../xfs/protocol/catalog/handlers/index.ts'
import { VolumeSession, Witnesses, type DissolverOptions } from '../../../../xfs/protocol/index.ts'
import { SimulatedQuotas } from '../../../overlay/quota/simulated-quotas.ts'
import { seedsFrom } from '../../../support/seed.ts'

afterEach(() => void vi.restoreAllMocks())

/** Four machines, so that one stores each volume's data without a replica of its catalog. */
class Lab {
  readonly sim: Simulation
  readonly quotas = new SimulatedQuotas(() => this.sim)
  readonly machines = new Map<PeerId, FileMachine>()
  readonly ids: PeerId[] = []
  /** The ids of the volumes that have been created and not removed, by name. */
  readonly live = new Map<string, string>()

  constructor(dissolver: DissolverOptions = { keptCount: 0 }, seed = 1) {
    this.sim = new Simulation({ seed, codecMode: 'strict' })
    this.sim.drainAfterEveryEvent()
    let stored = new Map<PeerId, string[]>()
    const shared = { key: undefined, directory: new Map(), ids: () => this.ids, onGroupEvent() {}, dissolver }
    while (this.ids.length < 4) {
      const machine = new FileMachine({
        ...shared,
        observeService: (_, service) => service,
        onRemove() {},
        startQuotas: (parts) => this.quotas.start(parts),
      })
      this.ids.push(this.sim.addNode({ mount: (node) => machine.mount(node) }))
      this.machines.set(this.ids.at(-1)!, machine)
    }
    const check = (): string | undefined => {
      const daemons = this.ids.flatMap((id) => this.machines.get(id)!.daemon ?? [])
      const ended = daemons.flatMap(({ volumes }) => volumes.catalogs.flatMap((catalog) => catalog.remains() ?? []))
      if ([...this.live.values()].some((id) => ended.includes(id))) return 'a live volume was dissolved'
      const lost = [...stored].flatMap(([at, before]) => before.filter((id) => !this.storedAt(at).includes(id)))
      stored = new Map(this.ids.map((id) => [id, this.storedAt(id)]))
      return [...this.live.values()].some((id) => lost.includes(id)) ? 'a live volume lost data' : undefined
    }
    this.sim.invariant('dissolution', check, { everyMs: 100 })
  }

  do<Result>(act: (daemon: FileDaemon) => Promise<Result>, at = this.ids[0]!): Promise<Result> {
    return this.sim.runTask(() => act(this.machines.get(at)!.daemon!), 600_000)
  }

  /** Creates a volume with a file on every machine that is up, and returns a follower and the machine without a replica. */
  async make(name: string, at?: PeerId): Promise<{ follower: PeerId; store: PeerId }> {
    if (this.sim.nowMs === 0) await this.sim.run(5_000)
    const copiesCount = this.ids.filter((id) => this.sim.isUp(id)).length
    return this.do(async (daemon) => {
      const { id } = await daemon.volumes.make(name, memberAt(daemon, name), { copiesCount, quorumCount: 2 })
      this.live.set(name, id)
      const body = ReadableStream.from([new Uint8Array(600).fill(1)])
      await daemon.writer.write(sessionOf(daemon, name), '/f', body, { mode: 0o644, signal: new Abort() })
      const replicas = replicasOf(daemon.volumes.of(name).group?.configuration)
      return {
        follower: replicas.find((one) => one !== daemon.self)!,
        store: this.ids.find((one) => !replicas.includes(one))!,
      }
    }, at)
  }

  async remove(name: string, at?: PeerId): Promise<void> {
    const id = this.live.get(name)!
    this.live.delete(name)
    await this.do((daemon) => sessionOf(daemon, name).execute('done', { type: 'remove-volume', id }), at)
  }

  /** Removes a volume as a user would. Its data still counts as live. */
  async trash(name: string, trashMs: number): Promise<void> {
    await this.do(async (daemon) => {
      await sessionOf(daemon, name).execute('done', { type: 'set-policy', trashMs })
      await sessionOf(daemon, name).execute('trashed-volumes', { type: 'trash-volume', id: this.live.get(name)! })
    })
  }

  restore(name: string, id: string): Promise<unknown> {
    return this.do((daemon) => sessionOf(daemon, name).execute('done', { type: 'restore-volume', id }))
  }

  dissolve(name: string, at?: PeerId): Promise<unknown> {
    return this.do(
      ({ volumes, self }) => volumes.of(name).execute('done', { type: 'dissolve', by: self, atMs: 1, removedCount: 1 }),
      at,
    )
  }

  crash(id: PeerId): void {
    for (const disk of this.machines.get(id)!.groupDisks.values()) disk.crash(0)
    this.machines.get(id)!.disk.crash(this.sim.rng)
    this.sim.crash(id)
  }

  get catalogs(): string[] {
    const groups = [...this.machines.values()].flatMap(({ groupDisks }) => [...groupDisks.keys()])
    return [...new Set(groups)].filter((group) => group.startsWith('volume.')).sort()
  }

  storedAt(id: PeerId): string[] {
    return [...this.machines.get(id)!.disk.names].map(({ volume }) => volume)
  }
}

function sessionOf(daemon: FileDaemon, name: string): VolumeSession {
  return new VolumeSession(daemon.volumes.of(name), memberAt(daemon, name), daemon)
}

test('a node keeps only its newest empty catalogs', async () => {
  const lab = new Lab({ keptCount: 1 })
  for (const name of ['a', 'b', 'c', 'd']) await lab.make(name)
  for (const name of ['c', 'a', 'b']) await lab.remove(name)
  await lab.sim.run(30_000)
  expect(lab.catalogs).toEqual(['volume.b', 'volume.d'])
  expect(await lab.do(({ volumes }) => volumes.probeAll())).toMatchObject({ volumes: ['d'], unreachable: [] })
  await expect(lab.do(({ volumes }) => volumes.of('a').info())).rejects.toMatchObject({ code: 'VOLUME_NOT_FOUND' })
})

test('only a replica dissolves a catalog, and only an empty one', async () => {
  const lab = new Lab({})
  const { store } = await lab.make('a')
  await lab.remove('a')
  await expect(lab.dissolve('a', store)).rejects.toMatchObject({ code: 'DENIED' })
  await lab.make('a')
  await expect(lab.dissolve('a')).rejects.toMatchObject({ code: 'CONFLICT' })
})

test('the quota of a dissolved volume is free again', async () => {
  const lab = new Lab({ crowdedCount: 0 })
  await lab.quotas.change({ groups: new Map([['lab', lab.ids]]) })
  await lab.quotas.createLedger(lab.ids[0]!)
  await lab.quotas.set({ group: 'lab' }, { storageBytes: 1_000 })
  await lab.make('a')
  await lab.remove('a')
  await lab.sim.run(40_000)
  expect(lab.catalogs).toEqual([])
  await lab.make('b')
})

test('stores keep a removed volume until its trash time has passed', async () => {
  const lab = new Lab()
  const { store } = await lab.make('a')
  await lab.trash('a', 200_000)
  await lab.sim.run(150_000)
  await lab.do(({ collector }) => collector.collect(0), store)
  expect(await lab.do(({ volumes }) => volumes.probeAll())).toMatchObject({ volumes: [] })
  expect(await lab.do(({ volumes }) => volumes.listTrashed(), store)).toMatchObject({ found: [{ name: 'a' }] })
  expect(lab.storedAt(store)).toEqual([lab.live.get('a')])
  lab.live.delete('a')
  await lab.sim.run(120_000)
  await lab.do(({ collector }) => collector.collect(), store)
  expect([lab.catalogs, lab.storedAt(store)]).toEqual([[], []])
})

test('a node with too many replica groups purges its oldest removed volume', async () => {
  const lab = new Lab({ crowdedCount: 1 })
  for (const name of ['a', 'b']) await lab.make(name)
  await lab.trash('a', 3_600_000)
  lab.live.delete('a')
  await lab.sim.run(30_000)
  expect(lab.catalogs).toEqual(['volume.b'])
})

test('a store that is over its offer gives up a removed volume, which is restored from the others', async () => {
  const lab = new Lab()
  const { store } = await lab.make('a')
  await lab.sim.run(1_000)
  await lab.trash('a', 3_600_000)
  const id = lab.live.get('a')!
  lab.live.delete('a')
  await lab.do(({ reclaimer }) => reclaimer.reclaim({ isWriteWaiting: false }), store)
  expect(lab.storedAt(store)).toEqual([id])
  lab.machines.get(store)!.disk.capacityBytes = 0
  await lab.do(({ reclaimer }) => reclaimer.reclaim({ isWriteWaiting: false }), store)
  expect(lab.storedAt(store)).toEqual([])
  await lab.restore('a', id)
  const file = await lab.do((daemon) => sessionOf(daemon, 'a').query('file', { type: 'open', place: { path: '/f' } }))
  expect(file.stores.toSorted()).toEqual(lab.ids.filter((one) => one !== store).sort())
})

test("a removed volume takes none of its owner's quota, and needs it to be restored", async () => {
  const lab = new Lab({})
  await lab.quotas.change({ groups: new Map([['lab', lab.ids]]) })
  await lab.quotas.createLedger(lab.ids[0]!)
  await lab.quotas.set({ group: 'lab' }, { storageBytes: 1_000 })
  await lab.make('a')
  await lab.trash('a', 3_600_000)
  await lab.make('b')
  await expect(lab.restore('a', lab.live.get('a')!)).rejects.toMatchObject({ code: 'EDQUOT' })
  await lab.remove('b')
  await lab.restore('a', lab.live.get('a')!)
  await expect(lab.make('c')).rejects.toMatchObject({ code: 'EDQUOT' })
})

async function sleepThrough(isNameReused: boolean): Promise<void> {
  const lab = new Lab()
  const sleepers = Object.values(await lab.make('a'))
  await lab.sim.run(1_000)
  const old = lab.live.get('a')
  for (const id of sleepers) expect(lab.storedAt(id)).toEqual([old])
  for (const id of sleepers) lab.crash(id)
  await lab.remove('a')
  await lab.sim.run(30_000)
  if (isNameReused) await lab.make('a')
  for (const id of sleepers) lab.sim.restart(id)
  await lab.sim.run(90_000)
  expect(lab.catalogs, 'stale replica').toEqual(isNameReused ? ['volume.a.1'] : [])
  expect(lab.ids.flatMap((id) => lab.storedAt(id))).not.toContain(old)
}

async function createWhileDissolving(): Promise<void> {
  const lab = new Lab({})
  await lab.make('a')
  await lab.remove('a')
  await lab.dissolve('a')
  await lab.make('a')
  await lab.sim.run(10_000)
  for (const id of lab.ids)
    expect((await lab.do(({ volumes }) => volumes.of('a').info(), id)).id).toBe(lab.live.get('a'))
}

async function collectWithoutCatalog(): Promise<void> {
  const lab = new Lab()
  const { store } = await lab.make('a')
  await lab.sim.run(1_000)
  for (const id of lab.ids) if (id !== store) lab.crash(id)
  const stranger = new FileMachine({
    key: undefined,
    directory: new Map(),
    ids: () => lab.ids,
    onGroupEvent() {},
    onRemove() {},
    observeService: (_, service) => service,
  })
  stranger.tombstones.set('volume.a', [{ group: 'volume.a', remains: [lab.live.get('a')!] }])
  lab.ids.push(lab.sim.addNode({ mount: (node) => stranger.mount(node) }))
  lab.machines.set(lab.ids.at(-1)!, stranger)
  await lab.sim.run(5_000)
  await lab.do(({ collector }) => collector.collect(0), store)
  await lab.sim.run(1_000)
  expect(lab.storedAt(store)).toHaveLength(1)
}

test.each([false, true])('a replica and a store that slept through it clean up; name reused: %s', sleepThrough)
test('a volume that is created during the dissolution gets a new catalog', createWhileDissolving)
test("a store keeps an unreachable volume, whatever a stranger's tombstone says", collectWithoutCatalog)

test.each(seedsFrom(1, 3, 50))('a name is reused through crashes at any point: seed %i', async (seed) => {
  const lab = new Lab({ crowdedCount: 0 }, seed)
  const { sim, ids } = lab
  for (let round = 0; round < 6; round++) {
    const [at, victim] = [ids[sim.rng.below(4)]!, ids[sim.rng.below(4)]!]
    await lab.make('a', at)
    await lab.remove('a', at)
    await sim.run(sim.rng.below(6_000))
    lab.crash(victim)
    await sim.run(sim.rng.below(6_000))
    sim.restart(victim)
    await sim.run(3_000)
  }
  await sim.run(90_000)
  for (const id of ids) await lab.do(({ collector }) => collector.collect(), id)
  expect([...lab.catalogs, ...ids.flatMap((id) => lab.storedAt(id))]).toEqual([])
})

test('planted bug: a dissolved catalog accepts a volume', async () => {
  vi.spyOn(CatalogState.prototype, 'requireUndissolved').mockReturnValue()
  await expect(createWhileDissolving()).rejects.toThrow('a live volume was dissolved')
})

test('planted bug: a store takes silence for removal', async () => {
  vi.spyOn(Witnesses.prototype, 'confirmRemoval').mockResolvedValue(true)
  await expect(collectWithoutCatalog()).rejects.toThrow('a live volume lost data')
})

test('planted bug: nodes deny their tombstones', async () => {
  vi.spyOn(GroupDissolution.prototype, 'answer').mockReturnValue(undefined)
  await expect(sleepThrough(false)).rejects.toThrow('stale replica')
})
