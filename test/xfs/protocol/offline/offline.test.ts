// @module-tag slow
import { describe, expect, test, vi } from 'vitest'
import { RoostError } from '../../../../overlay/index.ts'
import { cheapCipher, VOLUME } from '../../../../sim/files/index.ts'
import { memberAt } from '../../../../sim/files/file-machine.ts'
import { FILE_TYPE, ROOT, VolumeSession, type MountChange } from '../../../../xfs/protocol/index.ts'
import { append, NEVER, OfflineGrid, read, readAll, write } from './offline-grid.ts'

const recoveredOf = (offline: OfflineGrid, number: number): string[] =>
  Array.from(offline.diskOf(number).recovered.values(), (chunks) => Buffer.concat(chunks).toString())

test('a machine that is cut off reads and writes within seconds, across a restart, and keeps both versions', async () => {
  const offline = await OfflineGrid.start(1)
  await offline.run(async () => {
    for (const name of ['both.txt', 'old', 'gone']) await write(offline.at(1), `/d/${name}`, name)
  })
  await offline.isolate(1)
  const startMs = offline.simulation.nowMs
  await offline.run(async () => {
    const { volume } = offline.at(1)
    await write(offline.at(1), '/d/both.txt', 'offline')
    await volume.execute('entry', { type: 'rename', from: { path: '/d/old' }, to: { path: '/d/new' } })
    await volume.execute('done', { type: 'remove', place: { path: '/d/gone' }, isDirectory: false })
  })
  expect(offline.simulation.nowMs - startMs).toBeLessThan(5_000)
  await offline.simulation.run(15_000)
  await offline.run(() => write(offline.at(2), '/d/both.txt', 'online'))
  await offline.reboot(1)
  expect(await offline.run(() => readAll(offline.at(1)))).toEqual({ 'both.txt': 'offline', new: 'old' })
  expect(offline.at(1).offline.report()).toMatchObject([{ volume: VOLUME, unmergedCount: 3 }])
  expect(offline.at(1).offline.describeUnmerged()).toBe('the offline changes to volume home')

  await offline.heal()
  const copy = `both.conflict-${offline.idOf(1)}.txt`
  expect(await offline.run(() => readAll(offline.at(0)))).toEqual({
    'both.txt': 'online',
    [copy]: 'offline',
    new: 'old',
  })
  expect(offline.diskOf(1).branches.size).toBe(0)
  expect(await offline.conflicts(1)).toMatchObject([{ path: '/d/both.txt', other: { path: `/d/${copy}` } }])
  await offline.run(() =>
    offline.at(1).volume.execute('done', { type: 'remove', place: { path: `/d/${copy}` }, isDirectory: false }),
  )
  await offline.simulation.run(2_000)
  expect([offline.at(1).offline.report(), await offline.conflicts(1)]).toEqual([[], []])
})

test('a removal that loses to an edit is reported, and the version written before it is kept', async () => {
  const offline = await OfflineGrid.start(1)
  const remove = (number: number, path: string) =>
    offline.at(number).volume.execute('done', { type: 'remove', place: { path }, isDirectory: false })
  await offline.run(async () => {
    for (const name of ['back', 'kept', 'ref']) await write(offline.at(1), `/d/${name}`, 'old')
  })
  await offline.isolate(1)
  await offline.run(async () => {
    for (const name of ['back', 'ref', 'new']) await write(offline.at(1), `/d/${name}`, 'offline')
    for (const name of ['kept', 'ref', 'new']) await remove(1, `/d/${name}`)
  })
  await offline.simulation.run(15_000)
  await offline.run(async () => {
    for (const name of ['kept', 'ref', 'new']) await write(offline.at(0), `/d/${name}`, 'online!')
    await remove(0, '/d/back')
  })
  await offline.heal()
  const copy = `ref.conflict-${offline.idOf(1)}`
  const files = { back: 'offline', kept: 'online!', new: 'online!', ref: 'online!', [copy]: 'offline' }
  expect(await offline.run(() => readAll(offline.at(0)))).toEqual(files)
  await offline.reboot(1)
  await offline.simulation.run(15_000)
  expect(await offline.conflicts(1)).toMatchObject([
    { path: '/d/back', kind: 'restored' },
    { path: '/d/kept', kind: 'removed' },
    { path: '/d/ref', kind: 'removed', other: { path: `/d/${copy}` } },
  ])
})

test('a volume that has not opted in needs its quorum', async () => {
  const offline = await OfflineGrid.start(1, { allowsOffline: false })
  await offline.isolate(1)
  await expect(offline.run(() => readAll(offline.at(1)))).rejects.toMatchObject({ code: 'GROUP_UNREACHABLE' })
})

test('an offline machine checks permissions, and refuses what needs a quorum', async () => {
  const offline = await OfflineGrid.start(1)
  await offline.run(() => write(offline.at(1), '/d/a', 'a'))
  await offline.isolate(1)
  const { volume, volumes, member, runtime } = offline.at(1)
  const place = { path: '/d/a' }
  const conditional = new VolumeSession(volumes.of(VOLUME), { ...member, isConditional: true }, { runtime })
  const requests: (() => Promise<unknown>)[] = [
    () => volume.execute('entry', { type: 'lock', place, handle: 1, from: 0, isExclusive: true }),
    () => volume.execute('done', { type: 'set-policy', allowsOffline: false }),
    () => volume.execute('entry', { type: 'set-access', place, changes: [] }),
    () => volume.execute('done', { type: 'make-snapshot', name: 'one' }),
    () => write({ ...offline.at(1), volume: conditional }, '/d/a', 'b'),
  ]
  for (const request of requests) await expect(offline.run(request)).rejects.toMatchObject({ code: 'VOLUME_OFFLINE' })
  await expect(offline.run(() => write(offline.at(1), '/top', 'b'))).rejects.toMatchObject({ code: 'EACCES' })
  offline.grid.machines.get(offline.idOf(1))!.disk.capacityBytes = 0
  await expect(offline.run(() => write(offline.at(1), '/d/a', 'c'))).rejects.toMatchObject({ code: 'ENOSPC' })
  expect(await offline.run(() => read(offline.at(1), '/d/a'))).toBe('a')
})

test("an offline machine refuses a second member's change, also after a restart", async () => {
  const offline = await OfflineGrid.start(1)
  await offline.isolate(1)
  await offline.run(() => write(offline.at(1), '/d/a', 'first'))
  const { volumes, runtime } = offline.at(1)
  const volume = new VolumeSession(volumes.of(VOLUME), memberAt(offline.at(2), VOLUME, offline.idOf(1)), { runtime })
  const second = { ...offline.at(1), volume }
  await expect(offline.run(() => write(second, '/d/a', 'second'))).rejects.toMatchObject({ code: 'EROFS' })
  expect(await offline.run(() => read(second, '/d/a'))).toBe('first')
  await offline.reboot(1)
  await offline.heal()
  expect(await offline.run(() => readAll(offline.at(0)))).toEqual({ a: 'first' })
})

test('an offline machine refuses a file that it had uploaded only to other stores', async () => {
  const offline = await OfflineGrid.start(1)
  const { writer, volume } = offline.at(1)
  const { disk } = offline.grid.machines.get(offline.idOf(1))!
  disk.isFull = true
  const body = ReadableStream.from([Buffer.from('elsewhere')])
  const uploaded = await offline.run(() =>
    writer.upload(volume, body, { path: '/d/a', isResumable: false, signal: NEVER }),
  )
  disk.isFull = false
  await offline.isolate(1)
  expect(await offline.run(() => readAll(offline.at(1)))).toEqual({})
  const commit = () => volume.execute('entry', { type: 'write', place: { path: '/d/a' }, mode: 0o666, ...uploaded })
  await expect(offline.run(commit)).rejects.toMatchObject({ code: 'STORES_UNREACHABLE' })
  expect(await offline.run(() => readAll(offline.at(1)))).toEqual({})
  await offline.run(() => write(offline.at(1), '/d/a', 'again'))
  await offline.heal()
  expect(await offline.run(() => readAll(offline.at(0)))).toEqual({ a: 'again' })
})

test('a merge that reaches too few stores keeps the branch, and later goes on without a conflict', async () => {
  const offline = await OfflineGrid.start(1, { isQuorumAuto: false })
  const daemon = offline.at(1)
  await offline.isolate(1)
  await offline.run(async () => {
    for (const name of ['a', 'stuck']) await write(daemon, `/d/${name}`, name)
  })
  const put = daemon.objects.put.bind(daemon.objects)
  const failing = vi.spyOn(daemon.objects, 'put').mockImplementation(async (store, name, bytes, options) => {
    if (store !== daemon.self && Buffer.from(bytes).toString() === 'stuck') throw new RoostError('TIMEOUT', 'no reply')
    return put(store, name, bytes, options)
  })
  offline.simulation.network.heal()
  await offline.simulation.run(15_000)
  await expect(offline.run(() => daemon.offline.mergeNow(VOLUME))).rejects.toMatchObject({ code: 'STORES_UNREACHABLE' })
  expect(daemon.offline.report()).toMatchObject([
    { unmergedCount: 2, problem: { message: expect.stringContaining('write quorum') } },
  ])
  expect(await offline.run(() => readAll(offline.at(0)))).toEqual({ a: 'a' })

  await offline.run(() => write(daemon, '/d/a', 'later'))
  failing.mockRestore()
  await offline.heal()
  expect(await offline.run(() => readAll(offline.at(0)))).toEqual({ a: 'later', stuck: 'stuck' })
  expect([recoveredOf(offline, 1), daemon.offline.report(), await offline.conflicts(1)]).toEqual([[], [], []])
})

test('a merge that cannot delete its branch is repeated, and undoes nothing that was done since', async () => {
  const offline = await OfflineGrid.start(1)
  await offline.isolate(1)
  await offline.run(() => write(offline.at(1), '/d/a', 'offline'))
  const failing = vi.spyOn(offline.diskOf(1).branches, 'delete').mockImplementation(() => {
    throw new RoostError('STORE_FAILED', 'the disk is gone')
  })
  offline.simulation.network.heal()
  await offline.simulation.run(15_000)
  expect(offline.at(1).offline.report()).toMatchObject([{ problem: { message: 'the disk is gone' } }])
  expect(await offline.run(() => readAll(offline.at(0)))).toEqual({ a: 'offline' })

  await offline.run(() => write(offline.at(0), '/d/a', 'online'))
  await offline.run(() => write(offline.at(1), '/d/b', 'later'))
  failing.mockRestore()
  await offline.heal()
  expect(await offline.run(() => readAll(offline.at(0)))).toEqual({ a: 'online', b: 'later' })
  expect(offline.diskOf(1).branches.size).toBe(0)
})

test('writes during a merge cause no conflict, and are always read back', async () => {
  const key = new Uint8Array(32).fill(7)
  const offline = await OfflineGrid.start(1, { keyId: cheapCipher.idOf(key) }, key)
  await offline.isolate(1)
  const daemon = offline.at(1)
  let log = ''
  await offline.run(async () => {
    for (let count = 0; count < 10; count++) await write(daemon, `/d/${count}`, 'filler')
    offline.simulation.network.heal()
    for (let count = 0; daemon.offline.hasBranch(VOLUME); count++) {
      await append(daemon, '/d/log', `${count},`)
      log += `${count},`
      expect(await read(daemon, '/d/log')).toBe(log)
      await daemon.sleep(20)
    }
  })
  const files = await offline.run(() => readAll(offline.at(0)))
  expect(Object.keys(files)).toHaveLength(11)
  expect(files['log']).toBe(log)
})

describe('a file becomes a recovered file', () => {
  test('if it exceeds the quota', async () => {
    const offline = await OfflineGrid.start(1, { quotaBytes: 10 })
    await offline.isolate(1)
    await offline.run(() => write(offline.at(1), '/d/mine', 'offline'))
    await offline.simulation.run(15_000)
    await offline.run(() => write(offline.at(0), '/d/theirs', 'online'))
    await offline.heal()
    expect(recoveredOf(offline, 1)).toEqual(['offline'])
  })

  test('only once the local store can read it', async () => {
    const offline = await OfflineGrid.start(1)
    await offline.isolate(1)
    await offline.run(() => write(offline.at(1), '/d/mine', 'offline'))
    await offline.simulation.run(15_000)
    const { volume } = offline.at(0)
    await offline.run(async () => volume.execute('done', { type: 'remove-volume', id: (await volume.info()).id }))
    const failure = new RoostError('STORE_FAILED', 'the disk is gone')
    const failing = vi.spyOn(offline.at(1).store, 'get').mockRejectedValue(failure)
    offline.simulation.network.heal()
    await offline.simulation.run(30_000)
    expect(offline.at(1).offline.report()).toMatchObject([{ unmergedCount: 1, problem: { message: failure.message } }])
    expect(recoveredOf(offline, 1)).toEqual([])
    failing.mockRestore()
    await offline.heal()
    expect(recoveredOf(offline, 1)).toEqual(['offline'])
  })

  test('if its volume was removed, although the store hears of that first', async () => {
    const offline = await OfflineGrid.start(1)
    await offline.isolate(1)
    await offline.run(() => write(offline.at(1), '/d/mine', 'offline'))
    await offline.simulation.run(15_000)
    const { volume } = offline.at(0)
    const { id } = await offline.run(() => volume.info())
    await offline.run(() => volume.execute('done', { type: 'remove-volume', id }))
    offline.simulation.network.heal()
    await offline.run(() => offline.at(1).collector.dropIfRemoved(id))
    await offline.heal()
    expect(recoveredOf(offline, 1)).toEqual(['offline'])
  })
})

describe('a mount', () => {
  function mountOn(offline: OfflineGrid, number: number, volume: string, mount = 1) {
    const sender = { volume, mount }
    return {
      send: (sequence: number, ...changes: MountChange[]) =>
        offline.at(number).volume.execute('mount-outcomes', { type: 'mount-batch', ...sender, sequence, changes }),
      stat: async (at: number, path = '') => {
        const view = { type: 'mount-view', ...sender, place: { at, path }, aspect: { type: 'stat' } } as const
        return (await offline.at(number).volume.query('mount-view', view)).stat
      },
    }
  }
  const create = (at: number, path: string, type: keyof typeof FILE_TYPE): MountChange => ({
    type: 'create',
    place: { at, path },
    atMs: 1,
    mode: FILE_TYPE[type] | 0o777,
  })

  test('gets no lock, and keeps its inode and version numbers after the merge and a restart', async () => {
    const offline = await OfflineGrid.start(1)
    const { send, stat } = mountOn(offline, 0, (await offline.run(() => offline.at(0).volume.info())).id)
    await offline.isolate(0)
    const directory = Number((await offline.run(() => send(1, create(ROOT, 'new', 'directory')))).outcomes[0])
    const file = Number((await offline.run(() => send(2, create(directory, 'f', 'file')))).outcomes[0])
    const place = { at: file, path: '' }
    const lock = { type: 'lock', place, handle: 1, from: 0, until: 1, isExclusive: true, isMore: false } as const
    expect((await offline.run(() => send(3, lock, { type: 'delegate' }))).outcomes).toEqual(['ENOLCK', 'ENOLCK'])
    const before = await offline.run(() => stat(file))
    await offline.heal()
    await offline.reboot(0)
    await offline.simulation.run(15_000)
    expect(await offline.run(() => stat(directory, 'f'))).toMatchObject({ inode: file, version: before!.version })
    const empty = { pieces: [], stores: [], extents: [], untilMs: Number.MAX_SAFE_INTEGER, metadata: {} }
    const grow = { type: 'amend', place, atMs: 2, keptBytes: 0, sizeBytes: 3, ifVersion: before!.version } as const
    expect((await offline.run(() => send(4, { ...grow, ...empty }))).stats).toMatchObject([
      { inode: file, sizeBytes: 3 },
    ])
    expect(await offline.run(() => read(offline.at(2), '/new/f'))).toBe('\0\0\0')
  })

  /** Returns a mount on machine 1 that has `/d/f` open, and a function that lengthens the file through that handle. */
  async function openOn(offline: OfflineGrid, mount = 1) {
    const { send, stat } = mountOn(offline, 1, (await offline.run(() => offline.at(1).volume.info())).id, mount)
    let held = (await offline.run(() => stat(ROOT, 'd/f')))!
    let sequence = 0
    const grow = async (): Promise<number | string> => {
      const { inode: at, key, version: ifVersion, sizeBytes } = held
      const empty = { pieces: [], stores: [], extents: [], untilMs: Number.MAX_SAFE_INTEGER, metadata: {} }
      const sizes = { keptBytes: sizeBytes, sizeBytes: sizeBytes + 1 }
      const place = { at, path: '', ...(key !== undefined && { key }) }
      const change = { type: 'amend', place, atMs: ++sequence, ifVersion, ...sizes, ...empty } as const
      const { outcomes, stats } = await offline.run(() => send(sequence, change))
      held = stats[0] ?? held
      return outcomes[0]!
    }
    return { stat, grow, inode: held.inode }
  }

  test.for([
    ['its own', 1],
    ["another member's", 2],
  ] as const)('follows its version of %s open file into each conflict copy', async ([, owner]) => {
    const offline = await OfflineGrid.start(1)
    await offline.run(() => write(offline.at(owner), '/d/f', 'old'))
    const copies: Record<string, string> = {}
    for (const [mount, before, theirs] of [
      [1, 'old', 'first'],
      [2, 'first', 'second one'],
    ] as const) {
      const { stat, grow, inode } = await openOn(offline, mount)
      await offline.isolate(1)
      await grow()
      await offline.simulation.run(15_000)
      await offline.run(() => write(offline.at(0), '/d/f', theirs))
      await offline.heal()
      await offline.reboot(1)
      await offline.simulation.run(15_000)
      expect(await grow()).toEqual(expect.any(Number))
      const savedAs = (await offline.conflicts(1)).at(-1)!.other!.path
      copies[savedAs.slice('/d/'.length)] = `${before}\0\0`
      expect(await offline.run(() => readAll(offline.at(0)))).toEqual({ ...copies, f: theirs })
      expect(await offline.run(() => stat(ROOT, savedAs))).toMatchObject({ inode })
      expect((await offline.run(() => stat(ROOT, 'd/f')))!.inode).not.toBe(inode)
    }
  })

  test('cannot write on into the live file once its own version has been refused', async () => {
    const offline = await OfflineGrid.start(1, { quotaBytes: 8 })
    await offline.run(() => write(offline.at(1), '/d/f', 'old'))
    const { stat, grow, inode } = await openOn(offline)
    await offline.isolate(1)
    await grow()
    await offline.simulation.run(15_000)
    await offline.run(() => write(offline.at(0), '/d/f', 'theirs'))
    await offline.heal()
    expect(recoveredOf(offline, 1)).toEqual(['old\0'])
    await expect(offline.run(() => stat(inode))).rejects.toMatchObject({ code: 'ESTALE' })
    const live = await offline.run(() => stat(ROOT, 'd/f'))
    expect(await offline.run(() => stat(live!.inode))).toMatchObject({ sizeBytes: 6 })
  })

  test('loses no batch that only its own replica had logged when the quorum was lost', async () => {
    const offline = await OfflineGrid.start(1)
    const { id } = await offline.run(() => offline.at(0).volume.info())
    expect(offline.at(0).volumes.of(VOLUME).group?.role).toBe('leader')
    const { send } = mountOn(offline, 0, id)
    await offline.run(() => send(1, { type: 'renew' }))
    offline.simulation.network.partition([[offline.idOf(0)]])
    expect((await offline.run(() => send(2, create(ROOT, 'late', 'file')))).outcomes).toEqual([expect.any(Number)])
    await offline.simulation.run(30_000)
    await offline.heal()
    expect(await offline.run(() => read(offline.at(2), '/late'))).toBe('')
  })
})
