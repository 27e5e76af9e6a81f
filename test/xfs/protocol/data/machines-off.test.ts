// @module-tag slow
import { describe, expect, test, vi } from 'vitest'
import { Abort, availabilityAttributes, RoostError, type PeerId } from '../../../../overlay/index.ts'
import { VOLUME, type FileDaemon } from '../../../../sim/files/index.ts'
import { VolumeSession, type Health, type Member } from '../../../../xfs/protocol/index.ts'
import { VolumeFixture } from './volume-fixture.ts'

const AUTO = { isQuorumAuto: true, goal: { copiesCount: 2, quorumCount: 2 } }

async function healthOf(fixture: VolumeFixture): Promise<Health | undefined> {
  return (await fixture.do(({ volume }) => volume.query('health', { type: 'health' }))).health
}

describe('an automatic quorum', () => {
  test('takes a write just after the other machine has died, says so, and copies it when that returns', async () => {
    const fixture = await VolumeFixture.begin(AUTO, 4)
    const { grid, simulation } = fixture
    await fixture.write('/day')
    expect((await fixture.storesOf('/day'))[0]).toHaveLength(2)
    expect(grid.daemons[0]!.volume.hasSingleCopy).toBe(false)
    grid.crash(grid.ids[1]!)
    await fixture.write('/night')
    expect(grid.daemons[0]!.volume.hasSingleCopy).toBe(true)
    await simulation.run(5_000)
    expect(await healthOf(fixture)).toMatchObject({ singleCount: 1 })
    grid.restart(grid.ids[1]!)
    await simulation.run(15_000)
    expect((await fixture.storesOf('/night'))[0]).toHaveLength(2)
  })

  test('ends when the owner chooses a number, and can be set again', async () => {
    const fixture = await VolumeFixture.begin(AUTO, 4)
    await fixture.do(({ volume }) => volume.execute('done', { type: 'set-policy', quorumCount: 2 }))
    fixture.grid.crash(fixture.grid.ids[1]!)
    await fixture.simulation.run(20_000)
    await expect(fixture.write('/a')).rejects.toMatchObject({ code: 'STORES_UNREACHABLE' })
    await fixture.do(({ volume }) => volume.execute('done', { type: 'set-policy', isQuorumAuto: true }))
    await fixture.do(({ volume }) => volume.info())
    await fixture.write('/a')
  })

  test('refuses a single copy that the leader cannot read while another store is up', async () => {
    const fixture = await VolumeFixture.begin(AUTO, 4)
    const failure = new RoostError('STORE_FAILED', 'the disk is gone')
    const [own, other] = fixture.grid.daemons as [FileDaemon, FileDaemon]
    const spies = [vi.spyOn(own.store, 'get'), vi.spyOn(other.store, 'put')]
    for (const spy of spies) spy.mockRejectedValue(failure)
    await expect(fixture.write('/a')).rejects.toThrow('the data could not be copied to it')
    await expect(fixture.storesOf('/a')).rejects.toMatchObject({ code: 'ENOENT' })
    for (const spy of spies) spy.mockRestore()
    await fixture.write('/a')
    expect((await fixture.storesOf('/a'))[0]).toHaveLength(2)
  })

  test.each([1, 2])('makes the leader add a copy if a writer lists %i stores with one receipt', async (listedCount) => {
    const fixture = await VolumeFixture.begin(AUTO, 4)
    const name = await fixture.do(async ({ volume, objects, self, parts }) => {
      const bytes = Uint8Array.of(1)
      const object = { volume: (await volume.known()).id, hash: parts.host.hash(bytes) }
      const { signature } = await objects.put(self, object, bytes, { capability: await volume.capability('write') })
      const extents = [{ hash: object.hash, bytes: 1, stores: [0, 1].slice(0, listedCount) }]
      const attested = { stores: fixture.grid.ids.slice(0, 2), extents, signatures: [[signature]] }
      await volume.execute('entry', { type: 'write', place: { path: '/a' }, mode: 0o644, sizeBytes: 1, ...attested })
      return object
    })
    expect(fixture.grid.machines.get(fixture.grid.ids[1]!)!.disk.hasIntact(name)).toBe(true)
    expect((await fixture.storesOf('/a'))[0]).toHaveLength(2)
  })
})

test('every object gets a copy on the server, and a sleeping desktop neither starts repair nor stops collection', async () => {
  const fixture = await VolumeFixture.begin(AUTO, 1)
  const { grid, simulation } = fixture
  const server = grid.ids[0]!
  await fixture.write('/before', 6)
  expect((await fixture.storesOf('/before')).some((stores) => !stores.includes(server))).toBe(true)
  for (const { parts } of grid.daemons) {
    const get = parts.host.nodes.get.bind(parts.host.nodes)
    parts.host.nodes.get = (id: PeerId) => {
      const stated = availabilityAttributes({ kind: id === server ? 'always' : 'sometimes', share: 1, isStated: true })
      const node = get(id)
      return node && { ...node, attributes: { ...node.attributes, ...stated } }
    }
  }
  await simulation.run(90_000)
  await fixture.write('/after', 6)
  const placement = async () => [...(await fixture.storesOf('/before')), ...(await fixture.storesOf('/after'))]
  const evening = await placement()
  for (const stores of evening) expect([stores.length, stores.includes(server)]).toEqual([2, true])
  grid.crash(evening[0]!.find((store) => store !== server)!)
  await simulation.run(20 * 60_000)
  expect(await placement()).toEqual(evening)
  expect((await healthOf(fixture))?.asleepCount).toBeGreaterThan(0)
  expect(await fixture.do(({ collector }) => collector.isFullyReplicated(grid.catalog!.volume!.id))).toBe(true)
})

test('a restarted replica without a quorum serves stale reads, also to other nodes, with the usual checks', async () => {
  const fixture = await VolumeFixture.begin({ copiesCount: 3, quorumCount: 3 }, 3)
  const { grid, simulation } = fixture
  await fixture.write('/private')
  await fixture.do(({ volume }) => volume.execute('entry', { type: 'set', place: { path: '/private' }, mode: 0o600 }))
  await fixture.write('/last')
  await simulation.run(100)
  for (const id of grid.ids) grid.crash(id)
  for (const id of [grid.ids[1]!, grid.ids[4]!]) grid.restart(id)
  await simulation.run(5_000)
  const session = ({ volumes, member, parts }: FileDaemon, as: Partial<Member> = {}) =>
    new VolumeSession(volumes.of(VOLUME), { ...member, isStale: true, ...as }, parts.host)
  for (const daemon of grid.daemons) {
    const read = (path: string, as?: Partial<Member>) =>
      fixture.do(async () => (await (await daemon.reader.open(session(daemon, as), path)).chunk(0, new Abort()))[0])
    expect(await read('/last')).toBe(2)
    await expect(read('/private')).rejects.toMatchObject({ code: 'EACCES' })
    await expect(read('/private', { id: grid.ids[0]! })).rejects.toMatchObject({ code: 'SIGNATURE_INVALID' })
    await expect(read('/last', { isStale: false })).rejects.toMatchObject({ code: 'GROUP_UNREACHABLE' })
    await expect(fixture.do(() => session(daemon).capability('write'))).rejects.toMatchObject({ code: 'EROFS' })
  }
  expect(grid.daemons[0]!.groups.list()[0]?.appliedIndex).toBe(0)
})
