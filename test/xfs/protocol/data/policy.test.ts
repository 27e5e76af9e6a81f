import { expect, test, vi } from 'vitest'
import { Abort, RoostError } from '../../../../overlay/index.ts'
import { memberAt } from '../../../../sim/files/file-machine.ts'
import { VOLUME } from '../../../../sim/files/index.ts'
import { VolumeFixture } from './volume-fixture.ts'
import { SLOW } from '../../../support/long-test.ts'

const options = { mode: 0o644, signal: new Abort() }

test.each([
  [1, 2],
  [2, 4],
  [0, 6],
])('with a stripe count of %i, two copies of a file use %i stores', SLOW, async (stripeCount, storesCount) => {
  const fixture = await VolumeFixture.begin({ stripeCount })
  await fixture.write('/f', 20)
  expect(new Set((await fixture.storesOf('/f')).flat()).size).toBe(storesCount)
})

test.each([
  ['strict', 99],
  ['close-to-open', 1],
] as const)("in a %s volume, an open handle reads %i after another handle's write", async (consistency, read) => {
  const fixture = await VolumeFixture.begin({ consistency })
  await fixture.write('/f')
  const seen = await fixture.do(async ({ handles, volume }) => {
    const [writing, reading] = [await handles.open(volume, '/f', options), await handles.open(volume, '/f', options)]
    await writing.write(0, Uint8Array.of(99))
    return reading.read(0, 1)
  })
  expect([...seen]).toEqual([read])
})

test('a rejected write to a strict volume is not visible, and the next write does not commit it', async () => {
  const fixture = await VolumeFixture.begin({ consistency: 'strict', quotaBytes: 10 })
  const seen = await fixture.do(async ({ handles, volume }) => {
    const handle = await handles.open(volume, '/f', options)
    await handle.write(0, Uint8Array.of(1, 2))
    await expect(handle.write(1, new Uint8Array(20).fill(9))).rejects.toMatchObject({ code: 'EDQUOT' })
    await handle.write(0, Uint8Array.of(3))
    return handle.read(0, 30)
  })
  expect([...seen]).toEqual([3, 2])
})

test('a file in a sealed volume cannot be overwritten, appended to or truncated, only removed', async () => {
  const fixture = await VolumeFixture.begin({ consistency: 'sealed' })
  const [place, refused] = [{ path: '/f' }, { code: 'EROFS' }]
  await fixture.write('/f')
  await expect(fixture.write('/f')).rejects.toMatchObject(refused)
  const more = ReadableStream.from([Uint8Array.of(1)])
  await expect(fixture.do(({ handles, volume }) => handles.append(volume, '/f', more, options))).rejects.toMatchObject(
    refused,
  )
  await expect(
    fixture.do(({ volume }) => volume.execute('entry', { type: 'set', place, sizeBytes: 0 })),
  ).rejects.toMatchObject(refused)
  await fixture.do(({ volume }) => volume.execute('done', { type: 'remove', place, isDirectory: false }))
  await fixture.write('/f')
})

test.each([
  [{}, 0o700],
  [{ isShared: true }, 0o755],
])('the root of a volume made with %j has its mode from the first command on', async (sharing, mode) => {
  const fixture = new VolumeFixture()
  await fixture.simulation.run(5_000)
  const execute = vi.spyOn(fixture.grid.daemons[0]!.volumes.of(VOLUME), 'execute')
  await fixture.do(({ volumes, member }) =>
    volumes.make(VOLUME, member, { copiesCount: 2, quorumCount: 2, ...sharing }),
  )
  expect(await execute.mock.results[0]!.value).toMatchObject({ entry: { mode } })
})

test('a new volume whose placement cannot be set is removed, so that its name is free', async () => {
  const fixture = new VolumeFixture()
  await fixture.simulation.run(5_000)
  const volume = fixture.grid.daemons[0]!.volumes.of(VOLUME)
  const execute = volume.execute.bind(volume)
  const failing = vi.spyOn(volume, 'execute').mockImplementation(async (type, command) => {
    if (command.type === 'set-policy') throw new RoostError('DENIED', 'the policy forbids it')
    return execute(type, command)
  })
  const policy = { copiesCount: 2, quorumCount: 2, where: 'true' }
  const make = () => fixture.do((daemon) => daemon.volumes.make(VOLUME, memberAt(daemon), policy))
  await expect(make()).rejects.toMatchObject({ code: 'DENIED' })
  await expect(fixture.do(() => volume.info())).rejects.toMatchObject({ code: 'VOLUME_NOT_FOUND' })
  failing.mockRestore()
  expect(await make()).toMatchObject(policy)
})

test.each([
  [['set-goal'], 'no quorum', 'VOLUME_NOT_FOUND'],
  [['set-goal', 'remove-volume'], 'was created, but some settings were not applied', undefined],
])('an outage during %s does not pass off a volume without a trash as complete', async (types, message, code) => {
  const fixture = new VolumeFixture()
  await fixture.simulation.run(5_000)
  const volume = fixture.grid.daemons[0]!.volumes.of(VOLUME)
  const execute = volume.execute.bind(volume)
  vi.spyOn(volume, 'execute').mockImplementation(async (type, command) => {
    if (types.includes(command.type)) throw new RoostError('GROUP_UNREACHABLE', 'no quorum')
    return execute(type, command)
  })
  const policy = { copiesCount: 2, quorumCount: 2, goal: { copiesCount: 3, quorumCount: 2 } }
  await expect(fixture.do((daemon) => daemon.volumes.make(VOLUME, memberAt(daemon), policy))).rejects.toThrow(message)
  const [info] = await Promise.allSettled([fixture.do(() => volume.info())])
  expect(info.status === 'rejected' ? info.reason.code : undefined).toBe(code)
})
