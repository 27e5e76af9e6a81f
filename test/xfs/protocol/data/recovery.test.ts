import { expect, test } from 'vitest'
import { Abort, type GroupContents, type PeerId, type RecoveryOrders } from '../../../../overlay/index.ts'
import { Simulation } from '../../../../sim/engine/index.ts'
import { FileMachine } from '../../../../sim/files/file-machine.ts'
import { VOLUME, type FileDaemon } from '../../../../sim/files/index.ts'
import type { MachineGroups } from '../../../../sim/groups/index.ts'
import type { Catalog, VolumePolicy } from '../../../../xfs/protocol/index.ts'
import { planRebuilds } from '../../../overlay/replica/recovery/recovery-run.ts'

const SETTLE_MS = 30_000

/** Three machines with one volume that any of their users may write to. */
async function startGrid(policy: VolumePolicy) {
  const sim = new Simulation({ seed: 1 })
  const ids = [sim.drawId(), sim.drawId(), sim.drawId()] as const
  const runtime = { key: undefined, directory: new Map(), ids: () => ids, onGroupEvent() {}, onRemove() {} }
  const machines = new Map(
    ids.map((id) => [id, new FileMachine({ ...runtime, observeService: (_at, service) => service })]),
  )
  for (const [id, machine] of machines) sim.addNode({ id, mount: (node) => machine.mount(node) })
  const groupsAt = (id: PeerId): MachineGroups => machines.get(id)!.daemon!.groups as MachineGroups
  const at = <Result>(id: PeerId, act: (daemon: FileDaemon) => Promise<Result>): Promise<Result> =>
    sim.runTask(() => act(machines.get(id)!.daemon!), 4 * SETTLE_MS)
  await sim.run(5_000)
  await at(ids[0], ({ volumes, member }) => volumes.make(VOLUME, member, policy))
  await at(ids[0], ({ volume }) => volume.execute('entry', { type: 'set', place: { path: '/' }, mode: 0o777 }))
  return {
    sim,
    ids,
    at,
    groupsAt,
    objectsAt: (id: PeerId): number => [...machines.get(id)!.disk.names].length,
    catalogAt: (id: PeerId): Catalog => machines.get(id)!.daemon!.volumes.catalogs.at(-1)!,
    write: (id: PeerId, path: string) =>
      at(id, ({ writer, volume }) =>
        writer.write(volume, path, ReadableStream.from([new TextEncoder().encode(path)]), {
          mode: 0o644,
          signal: new Abort(),
        }),
      ),
    async order(among: readonly PeerId[], orders: Partial<RecoveryOrders>): Promise<void> {
      for (const id of among) groupsAt(id).recovery.follow({ rebuilds: [], retiring: new Set(), ...orders })
      await sim.run(SETTLE_MS)
    },
    describe: (id: PeerId, down: readonly PeerId[], leaving?: PeerId): Promise<GroupContents> =>
      at(id, async () => {
        const [{ recovery }, group] = [groupsAt(id), `volume.${VOLUME}`]
        return recovery
          .hooksOf(group)!
          .inspector!.describe((await recovery.inspect(group))!, { down: new Set(down), leaving })
      }),
  }
}

test('a rebuilt volume accepts writes on one store, regains its quorum, and keeps set-aside data', async () => {
  const { sim, ids, at, write, order, groupsAt, catalogAt, objectsAt } = await startGrid({
    copiesCount: 3,
    quorumCount: 2,
  })
  const [survivor, lost] = ids
  await write(survivor, '/before')
  await sim.run(1_000)
  sim.network.partition([[survivor]])
  await sim.run(SETTLE_MS)
  await write(lost, '/missed')
  const rebuilds = await planRebuilds(sim, new Map([[survivor, groupsAt(survivor)]]), [])
  await order([survivor], { rebuilds })
  await write(survivor, '/after')
  expect(catalogAt(survivor).volume).toMatchObject({ quorumCount: 1 })

  sim.network.heal()
  await order(ids, { rebuilds })
  expect(catalogAt(lost).volume).toMatchObject({ quorumCount: 2, lowered: { toCount: 1 } })
  await sim.run(12 * 60_000)
  expect(catalogAt(lost).volume).not.toHaveProperty('lowered')

  await at(lost, ({ collector }) => collector.collect(0))
  expect([objectsAt(survivor), objectsAt(lost)]).toEqual([2, 3])
  await groupsAt(lost).recovery.discard(`volume.${VOLUME}`)
  await at(lost, ({ collector }) => collector.collect(0))
  expect(objectsAt(lost)).toBe(2)
})

test("a file's only copy is a loss if its machine is down, and moves if that machine is retired alive", async () => {
  const { sim, ids, write, order, describe, objectsAt, groupsAt } = await startGrid({ copiesCount: 1, quorumCount: 1 })
  await write(ids[0], '/f')
  await sim.run(1_000)
  const holder = ids.find((id) => objectsAt(id) > 0)!
  const other = ids.find((id) => id !== holder)!
  const losses = ['1 file with data that no remaining machine has']
  expect(await describe(other, [holder])).toMatchObject({ summary: '1 file', losses })
  expect(await describe(other, [holder], holder)).toMatchObject({ losses })
  expect(await describe(other, [], holder)).toMatchObject({ losses: [], moving: 'file data (chunks left: 1)' })
  await order(ids, { retiring: new Set([holder]) })
  expect(await describe(other, [holder], holder)).toMatchObject({ losses: [], moving: undefined })
  expect(groupsAt(holder).list()).toEqual([])
})

test('a writer does not use the write quorum that it cached before a rebuild', async () => {
  const {
    sim,
    ids: [survivor],
    write,
    groupsAt,
    objectsAt,
  } = await startGrid({ copiesCount: 3, quorumCount: 2 })
  await write(survivor, '/before')
  sim.network.partition([[survivor]])
  await sim.run(8_000)
  const rebuilds = await planRebuilds(sim, new Map([[survivor, groupsAt(survivor)]]), [])
  groupsAt(survivor).recovery.follow({ rebuilds, retiring: new Set() })
  await write(survivor, '/after')
  expect(objectsAt(survivor)).toBe(2)
})
