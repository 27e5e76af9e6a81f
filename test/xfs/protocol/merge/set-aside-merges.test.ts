// @module-tag slow
import { expect, test } from 'vitest'
import {
  isOwnersToGive,
  RoostError,
  type PeerId,
  type Rebuild,
  type RecoveryOrders,
} from '../../../../overlay/index.ts'
import { Simulation } from '../../../../sim/engine/index.ts'
import { FileMachine, memberAt } from '../../../../sim/files/file-machine.ts'
import { VOLUME, type FileDaemon } from '../../../../sim/files/index.ts'
import type { MachineGroups } from '../../../../sim/groups/index.ts'
import { SetAsideMerges, VolumeSession, type DataHost, type MergeRecords } from '../../../../xfs/protocol/index.ts'
import { planRebuilds } from '../../../overlay/replica/recovery/recovery-run.ts'
import { User } from './diverged-volume.ts'

const SETTLE_MS = 30_000
const GROUP = `volume.${VOLUME}`

/** Three machines with a volume that the first one's user owns. That machine is cut off after `/before` is written. */
async function cutOffOwner() {
  const sim = new Simulation({ seed: 1 })
  sim.drainAfterEveryEvent()
  const ids = [sim.drawId(), sim.drawId(), sim.drawId()] as const
  const runtime = { key: undefined, directory: new Map(), ids: () => ids, onGroupEvent() {}, onRemove() {} }
  const machines = new Map(
    ids.map((id) => [id, new FileMachine({ ...runtime, observeService: (_at, service) => service })]),
  )
  for (const [id, machine] of machines) sim.addNode({ id, mount: (node) => machine.mount(node) })
  const daemonAt = (id: PeerId): FileDaemon => machines.get(id)!.daemon!
  const groupsAt = (id: PeerId): MachineGroups => daemonAt(id).groups as MachineGroups
  const as = <Result>(id: PeerId, act: (user: User) => Promise<Result>): Promise<Result> =>
    sim.runTask(() => act(new User(daemonAt(id))), 4 * SETTLE_MS)
  const [owner] = ids
  await sim.run(5_000)
  await as(owner, async (user) => {
    await user.daemon.volumes.make(VOLUME, user.daemon.member, { copiesCount: 3, quorumCount: 2, quotaBytes: 100 })
    await user.run({ type: 'set', place: { path: '/' }, mode: 0o777 })
    await user.put({ '/before': 'old', '/both': 'old', '/gone': 'old' }, 0o666)
  })
  await sim.run(1_000)
  sim.network.partition([[owner]])
  await sim.run(SETTLE_MS)
  return {
    sim,
    ids,
    as,
    groupsAt,
    daemonAt,
    plan: (): Promise<Rebuild[]> => planRebuilds(sim, new Map([[owner, groupsAt(owner)]]), []),
    async order(among: readonly PeerId[], orders: Partial<RecoveryOrders>): Promise<void> {
      for (const id of among) groupsAt(id).recovery.follow({ rebuilds: [], retiring: new Set(), ...orders })
      await sim.run(SETTLE_MS)
    },
    startMerges(id: PeerId, disk = { isFull: false }): SetAsideMerges {
      const { volumes, reader, writer, parts } = daemonAt(id)
      let stored: MergeRecords | undefined
      const records = {
        read: () => stored,
        async write(next: MergeRecords) {
          if (disk.isFull) throw new RoostError('DISK_FULL', 'the disk is full')
          stored = next
        },
      }
      const merges = new SetAsideMerges({ host: parts.host as DataHost, volumes, reader, writer, records })
      void merges.run()
      return merges
    },
  }
}

test("after its owner has rebuilt a volume, another member's machine merges its newer files", async () => {
  const { sim, ids, as, plan, order, groupsAt, startMerges } = await cutOffOwner()
  const [owner, away] = ids
  await as(away, async (user) => {
    await user.put({ '/before': 'away', '/both': 'away', '/new': 'away', '/large': 'x'.repeat(60) }, 0o600)
    await user.remove('/gone')
  })
  const ownerRebuilds = (await plan()).map((rebuild) => ({ ...rebuild, owner }))
  await order([owner], { ownerRebuilds })
  await as(owner, (user) => user.put({ '/both': 'owner', '/filler': 'x'.repeat(60) }))
  expect(groupsAt(owner).recovery.isGivenUp(away)).toBe(false)

  sim.network.heal()
  await order(ids, { ownerRebuilds })
  const merges = startMerges(away)
  await sim.run(SETTLE_MS)
  const copy = Object.keys(await as(owner, (user) => user.tree())).find((path) => path.startsWith('/both.conflict-'))!
  expect(merges.notes().map(({ detail }) => detail)).toEqual([
    expect.stringContaining(`home:${copy}`),
    expect.stringContaining('home:/large (volume quota exceeded)'),
  ])
  expect(await as(owner, (user) => user.look('/new'))).toMatchObject({ owner: away, mode: 0o600 })
  expect(groupsAt(away).recovery.mayHoldSetAside('volume', VOLUME)).toBe(true)

  // The retry brings only what was refused.
  await as(owner, (user) => user.remove('/filler', '/new', copy))
  await sim.run(4 * SETTLE_MS)
  expect(await as(owner, (user) => user.tree())).toEqual({
    '/before': 'away',
    '/both': 'owner',
    '/large': 'x'.repeat(60),
  })
  expect([merges.notes(), groupsAt(away).recovery.mayHoldSetAside('volume', VOLUME)]).toEqual([[], false])
})

test('a rename does not undo a chmod in the rebuilt volume', async () => {
  const { sim, ids, as, plan, order, startMerges } = await cutOffOwner()
  const [owner, away] = ids
  await as(away, (user) => user.run({ type: 'rename', from: { path: '/before' }, to: { path: '/after' } }))
  const ownerRebuilds = (await plan()).map((rebuild) => ({ ...rebuild, owner }))
  await order([owner], { ownerRebuilds })
  await as(owner, (user) => user.run({ type: 'set', place: { path: '/before' }, mode: 0o600 }))
  sim.network.heal()
  await order(ids, { ownerRebuilds })
  startMerges(away)
  await sim.run(SETTLE_MS)
  expect(await as(owner, (user) => user.look('/after'))).toMatchObject({ mode: 0o600 })
})

test('a second machine does not repeat the changes that the first has merged', async () => {
  const { sim, ids, as, plan, order, groupsAt, startMerges } = await cutOffOwner()
  const [owner, first, second] = ids
  await as(first, async (user) => {
    await user.put({ '/secret': 'away' })
    await user.remove('/gone')
  })
  const ownerRebuilds = (await plan()).map((rebuild) => ({ ...rebuild, owner }))
  await order([owner], { ownerRebuilds })
  sim.network.partition([[second]])
  await order([first], { ownerRebuilds })
  const merges = startMerges(first)
  await sim.run(2 * SETTLE_MS)
  expect(merges.notes()).toEqual([])
  await as(owner, async (user) => {
    await user.remove('/secret')
    await user.put({ '/gone': 'old' })
  })
  sim.network.heal()
  await order([second], { ownerRebuilds })
  startMerges(second)
  await sim.run(SETTLE_MS)
  expect(await as(owner, (user) => user.tree())).toEqual({ '/before': 'old', '/both': 'old', '/gone': 'old' })
  expect(groupsAt(second).recovery.mayHoldSetAside('volume', VOLUME)).toBe(false)
})

test('a merge applies groups and settings, names what it leaves out, and keeps the replica for its snapshots', async () => {
  const { sim, ids, as, plan, order, groupsAt, daemonAt, startMerges } = await cutOffOwner()
  const [owner, away, third] = ids
  const { volumes, parts } = daemonAt(away)
  const asOwner = new VolumeSession(volumes.of(VOLUME), memberAt(daemonAt(owner), VOLUME, away), parts.host)
  await as(away, async (user) => {
    await asOwner.execute('done', { type: 'set-policy', quotaBytes: 500, trashMs: 86_400_000, stripeCount: 2 })
    await asOwner.execute('done', { type: 'set-group', name: 'lab', given: [away, third], gone: [] })
    await user.put({ '/draft': 'first' })
    await asOwner.execute('done', { type: 'make-snapshot', name: 'submitted' })
    await user.put({ '/draft': 'second' })
    await user.put({ '/draft': 'x'.repeat(200) })
    await user.run({ type: 'pin', place: { path: '/draft' }, forMs: 86_400_000 })
  })
  const ownerRebuilds = (await plan()).map((rebuild) => ({ ...rebuild, owner }))
  await order([owner], { ownerRebuilds })
  await as(owner, (user) => user.daemon.volume.execute('done', { type: 'set-policy', stripeCount: 3 }))
  sim.network.heal()
  await order(ids, { ownerRebuilds })
  const merges = startMerges(away)
  await sim.run(4 * SETTLE_MS)

  expect(await as(owner, (user) => user.tree())).toMatchObject({ '/draft': 'x'.repeat(200) })
  const { volume } = daemonAt(owner)
  expect(await as(owner, () => volume.info())).toMatchObject({ quotaBytes: 500, trashMs: 86_400_000, stripeCount: 3 })
  const group = await as(owner, () => volume.query('group', { type: 'group', name: 'lab' }))
  expect(group.members).toEqual([away, third])
  expect(merges.notes().map(({ detail }) => detail)).toEqual([
    expect.stringMatching(/left out its striping, .*; its new pins$/),
    expect.stringContaining('only this machine has the snapshots submitted'),
  ])

  const { recovery } = groupsAt(away)
  const saved = await as(away, async () => {
    const [{ id, afterIndex }] = (await recovery.setAside()) as [{ id: string; afterIndex: number }]
    const texts = new Map<string, string>()
    for (const { path, read } of recovery.hooksOf(id)!.inspector!.files((await recovery.inspect(id))!, afterIndex))
      texts.set(path.join('/').replace(/trash-\d+/, 'trash'), Buffer.concat(await Array.fromAsync(read())).toString())
    return Object.fromEntries(texts)
  })
  expect(saved).toMatchObject({
    '.snap/submitted/before': 'old',
    '.snap/submitted/draft': 'first',
    '.snap/trash/draft': 'second',
  })
})

test('a merge waits while a group of the same name would show its files to another member', async () => {
  const { sim, ids, as, plan, order, groupsAt, daemonAt, startMerges } = await cutOffOwner()
  const [owner, away, third] = ids
  const { volumes, parts } = daemonAt(away)
  const asOwner = new VolumeSession(volumes.of(VOLUME), memberAt(daemonAt(owner), VOLUME, away), parts.host)
  await as(away, async (user) => {
    await asOwner.execute('done', { type: 'set-group', name: 'lab', given: [away], gone: [] })
    await user.put({ '/lab/': '', '/lab/secret': 'away' }, 0o640)
    await user.run({ type: 'set', place: { path: '/lab' }, group: 'lab' })
  })
  const ownerRebuilds = (await plan()).map((rebuild) => ({ ...rebuild, owner }))
  await order([owner], { ownerRebuilds })
  const setGroup = (given: PeerId[], gone: PeerId[]) =>
    as(owner, ({ daemon }) => daemon.volume.execute('done', { type: 'set-group', name: 'lab', given, gone }))
  await setGroup([away, third], [])
  sim.network.heal()
  await order(ids, { ownerRebuilds })
  const merges = startMerges(away)
  await sim.run(SETTLE_MS)
  expect(merges.notes()).toMatchObject([
    { detail: expect.stringContaining(`would show them to ${third}`), hint: expect.stringContaining('roost fs group') },
  ])
  expect(await as(owner, (user) => user.tree())).not.toHaveProperty('/lab/secret')
  expect(groupsAt(away).recovery.mayHoldSetAside('volume', VOLUME)).toBe(true)

  await setGroup([], [third])
  await as(away, ({ daemon }) => merges.mergeNow(VOLUME, daemon.member))
  expect(await as(owner, (user) => user.look('/lab/secret'))).toMatchObject({ group: 'lab', mode: 0o640 })
  expect(merges.notes()).toEqual([])
})

test('a replica is kept, and not merged into a later volume of the same name', async () => {
  const { sim, ids, as, plan, order, groupsAt, startMerges } = await cutOffOwner()
  const [owner, away] = ids
  await as(away, (user) => user.put({ '/new': 'away' }))
  const ownerRebuilds = (await plan()).map((rebuild) => ({ ...rebuild, owner }))
  await order([owner], { ownerRebuilds })
  sim.network.heal()
  await order(ids, { ownerRebuilds })
  await as(owner, async ({ daemon }) => {
    const { volume, volumes } = daemon
    await volume.execute('done', { type: 'remove-volume', id: (await volume.info()).id })
    await volumes.make(VOLUME, memberAt(daemon), { copiesCount: 3, quorumCount: 2 })
  })
  const merges = startMerges(away)
  await sim.run(SETTLE_MS)
  expect(merges.notes()).toMatchObject([{ detail: expect.stringContaining('belong to an earlier volume') }])
  expect(await as(owner, (user) => user.tree())).toEqual({})
  expect(groupsAt(away).recovery.mayHoldSetAside('volume', VOLUME)).toBe(true)
})

test('a merge whose record cannot be stored still reports its conflicts after the retry', async () => {
  const { sim, ids, as, plan, order, groupsAt, startMerges } = await cutOffOwner()
  const [owner, away] = ids
  await as(away, (user) => user.put({ '/both': 'away' }))
  const ownerRebuilds = (await plan()).map((rebuild) => ({ ...rebuild, owner }))
  await order([owner], { ownerRebuilds })
  await as(owner, (user) => user.put({ '/both': 'owner' }))
  sim.network.heal()
  await order(ids, { ownerRebuilds })
  const disk = { isFull: true }
  const merges = startMerges(away, disk)
  await sim.run(SETTLE_MS)
  expect(merges.notes()).toMatchObject([{ detail: expect.stringContaining('the disk is full') }])
  expect(groupsAt(away).recovery.mayHoldSetAside('volume', VOLUME)).toBe(true)

  disk.isFull = false
  await sim.run(2 * SETTLE_MS)
  expect(merges.notes()).toMatchObject([{ detail: expect.stringContaining('saved as home:/both.conflict-') }])
  expect(groupsAt(away).recovery.mayHoldSetAside('volume', VOLUME)).toBe(false)
})

test('no replica obeys a member who does not own the volume, and no other node acts for its owner', async () => {
  const { sim, ids, as, plan, order, groupsAt, daemonAt } = await cutOffOwner()
  const [owner, other] = ids
  const [rebuild] = (await plan()) as [Rebuild]
  sim.network.heal()
  await order(ids, { ownerRebuilds: [{ ...rebuild, owner: other }] })
  for (const id of ids) {
    expect(groupsAt(id).list()).toMatchObject([{ id: rebuild.source }])
    expect(groupsAt(id).recovery.mayOpen(rebuild.successor)).toBe(false)
    expect(groupsAt(id).recovery.rebuildOf(GROUP)).toBeUndefined()
  }
  await as(other, (user) => user.put({ '/after': 'new' }))
  const { volumes, parts } = daemonAt(other)
  const volume = new VolumeSession(volumes.of(VOLUME), { id: owner, isFormerReplica: true }, parts.host)
  const look = () => volume.query('entry', { type: 'look', place: { path: '/' }, isLink: true })
  await expect(as(other, look)).rejects.toMatchObject({ code: 'SIGNATURE_REQUIRED' })
})

test("an owner's order cannot reach beyond one volume", () => {
  const [source, successor] = [`${GROUP}.0123456789ab`, `${GROUP}.ffffff012345`]
  const order = { group: GROUP, source, original: source, successor } as Rebuild
  expect(isOwnersToGive(order)).toBe(true)
  for (const field of ['group', 'source', 'original', 'successor'] as const)
    expect(isOwnersToGive({ ...order, [field]: order[field].replace(VOLUME, 'other') })).toBe(false)
  expect(isOwnersToGive(JSON.parse(JSON.stringify(order).replaceAll('volume.', 'space.')))).toBe(false)
})
