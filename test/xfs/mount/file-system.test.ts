import { constants } from 'node:fs'
import fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import { volumeLocationOf } from '../../../lib/common/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { LOCK_MS } from '../../../xfs/protocol/index.ts'
import { sweep } from '../../support/seed.ts'
import { MIB, OTHER } from '../protocol/catalog/catalog-fixture.ts'
import { MemoryVolume } from './memory-mount.ts'
import { SLOW } from '../../support/long-test.ts'

const textOf = async (volume: MemoryVolume, name: string): Promise<string> =>
  String(await (await (await volume.mount()).open(name)).read())

test('a file matches a buffer after any writes, truncations and saves', SLOW, async () => {
  const position = fc
    .tuple(fc.nat(4), fc.constantFrom(-7, -1, 0, 0, 1, 900))
    .map(([halves, more]) => Math.max(0, (halves * MIB) / 2 + more))
  const step = fc.tuple(fc.constantFrom('write', 'write', 'append', 'truncate', 'read', 'fsync'), position, position)
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 6, maxLength: 14 }), async (steps) => {
      const volume = new MemoryVolume()
      const file = await (await volume.mount()).open('a')
      let model = Buffer.alloc(0)
      for (const [index, [kind, offset, size]] of steps.entries())
        if (kind === 'fsync') await file.call('fsync')
        else if (kind === 'read')
          expect((await file.read(offset, size)).equals(model.subarray(offset, offset + size))).toBe(true)
        else if (kind === 'truncate') {
          await file.call('setattr', { sizeBytes: size, isThroughHandle: true, metadata: {} })
          model = Buffer.concat([model], size)
        } else if (size > 0) {
          const [at, bytes] = [kind === 'append' ? model.length : offset, Buffer.alloc(size, `step ${index};`)]
          await file.write(offset, bytes, kind === 'append' ? constants.O_APPEND : 0)
          model = Buffer.concat([model], Math.max(model.length, at + size))
          model.set(bytes, at)
        }
      await file.close()
      expect((await (await (await volume.mount()).open('a')).read()).equals(model)).toBe(true)
    }),
    { numRuns: sweep(20, 500) },
  )
})

test('a mount gives up the chunks that were overwritten or could not be committed, and no others', async () => {
  const volume = new MemoryVolume()
  const file = await (await volume.mount()).open('a')
  for (const byte of [1, 2]) await file.write(0, Buffer.alloc(MIB, byte))
  await file.call('fsync')
  await file.write(MIB, Buffer.alloc(MIB, 3))
  volume.fixture.execute({ type: 'set-policy', quotaBytes: MIB })
  await expect(file.call('fsync')).rejects.toMatchObject({ code: 'EDQUOT' })
  await expect.poll(() => volume.released, { timeout: 10_000 }).toEqual([1, 3])
})

test('concurrent writers keep both halves of a chunk, and every append once, even if replies are lost', async () => {
  const volume = new MemoryVolume()
  const files = [await (await volume.mount()).open('a'), await (await volume.mount()).open('a')]
  for (const flags of [0, constants.O_APPEND]) {
    for (const [at, file] of files.entries()) await file.write(2 * at, `${at}${flags ? '+' : '='}`, flags)
    volume.lostRepliesCount = 2
    await Promise.all(files.map((file) => file.call('fsync')))
  }
  expect(['0=1=0+1+', '0=1=1+0+']).toContain(await textOf(volume, 'a'))
})

test.each(['at once', 'on retry'] as const)(
  'each append of a batch that is refused %s happens once',
  async (refusal) => {
    const volume = new MemoryVolume()
    const mount = await volume.mount()
    const names = ['a', 'b', 'c', 'd']
    const files = await Promise.all(names.map((name) => mount.open(name)))
    for (const file of files) await file.write(0, 'line', constants.O_APPEND)
    volume.refusal = refusal
    await Promise.all(files.map((file) => file.call('fsync')))
    expect(volume.refusedCount).toBeGreaterThan(0)
    for (const name of names) expect(await textOf(volume, name)).toBe('line')
  },
)

test('files in a new directory share commits', async () => {
  const volume = new MemoryVolume()
  const mount = await volume.mount()
  const directory = await mount.mkdir('tree')
  for (let at = 0; at < 300; at++) {
    const file = await mount.open(`file-${at}`, directory)
    await file.write(0, 'data')
    await file.call('setattr', { metadata: { modifiedMs: 5 } })
    await file.close()
    await file.call('setattr', { metadata: { mode: 0o400 } })
  }
  await mount.call('fsyncdir', directory)
  expect(volume.commitsCount).toBeLessThan(30)
  const { tree } = volume.fixture.catalog
  expect(Array.from(tree.entriesAfter(directory, ''), ([, inode]) => tree.inode(inode))).toMatchObject(
    Array(300).fill({ sizeBytes: 4, modifiedMs: 5, mode: 0o400 }),
  )
})

test('a deferred write that fails is reported by the next sync, and later closes wait', async () => {
  const volume = new MemoryVolume()
  const mount = await volume.mount()
  const directory = await mount.mkdir('tree')
  const write = async (name: string): Promise<unknown> => {
    const file = await mount.open(name, directory)
    return file.write(0, 'data').then(file.close)
  }
  volume.uploadError = new RoostError('ENOSPC', 'full')
  await write('a')
  await expect(mount.call('fsyncdir', directory)).rejects.toMatchObject({ code: 'ENOSPC' })
  await expect(write('b')).rejects.toMatchObject({ code: 'ENOSPC' })
  expect(await mount.fileSystem.sync()).toMatchObject({
    lostCount: 2,
    lastLoss: `tree/b: full; kept in ${volume.recovered()[0]?.file}`,
  })
})

test.each(['before', 'after'])('a file whose deferred save fails %s its release replaces no other', async (when) => {
  const volume = new MemoryVolume()
  const mount = await volume.mount()
  const old = await mount.open('a')
  await old.write(0, 'old').then(old.close)
  const directory = await mount.mkdir('tmp')
  const file = await mount.open('a', directory)
  volume.uploadError = new RoostError('ENOSPC', 'full')
  await file.write(0, 'new')
  await file.call('flush')
  if (when === 'before') await mount.fileSystem.sync()
  await file.call('release')
  await mount.fileSystem.sync()
  const renaming = mount.call('rename', directory, { name: 'a', toNode: 1, toName: 'a', flags: 0 })
  await expect(renaming).rejects.toMatchObject({ code: 'ENOSPC' })
  expect(await textOf(volume, 'a')).toBe('old')
})

test('a mount that is stopping saves what it has accepted, and accepts no more', async () => {
  const volume = new MemoryVolume()
  const mount = await volume.mount()
  const file = await mount.open('a')
  await file.write(0, 'data')
  expect(await mount.fileSystem.stop()).toMatchObject({ lostCount: 0 })
  await expect(file.write(4, 'late')).rejects.toMatchObject({ code: 'EIO' })
  await mount.open('b', await mount.mkdir('tree'))
  expect([volume.texts(), volume.recovered()]).toEqual([{ a: 'data', 'tree/b': '' }, []])
})

test('another member can write a file only once its mode allows it', async () => {
  const volume = new MemoryVolume()
  const [own, other] = [await (await volume.mount()).open('a'), await volume.mount(OTHER)]
  await expect(other.open('a')).rejects.toMatchObject({ code: 'EACCES' })
  await own.call('setattr', { metadata: { mode: 0o666 } })
  const file = await other.open('a')
  await file.write(0, 'shared')
  await expect(file.call('setattr', { metadata: { mode: 0o600 } })).rejects.toMatchObject({ code: 'EPERM' })
  await file.close()
  expect(await textOf(volume, 'a')).toBe('shared')
})

test('writes under an expired lock are refused', async () => {
  const volume = new MemoryVolume()
  const file = await (await volume.mount()).open('a')
  await file.call('setlk', { owner: 1n, from: 0, until: 9, kind: 'exclusive' })
  await file.write(0, 'late')
  volume.fixture.advance(LOCK_MS)
  await expect(file.call('fsync')).rejects.toMatchObject({ code: 'ENOLCK' })
  expect(await textOf(volume, 'a')).toBe('')
})

test('the mount table tells which volume a path is in', () => {
  const table = String.raw`1 0 8:1 / / rw - ext4 /dev/sda rw
2 1 0:5 / /my\040grid rw,nosuid shared:1 - fuse.roost home:/a\040b rw
3 2 0:6 / /my\040grid/tmp rw - tmpfs tmpfs rw
4 1 0:5 /sub /bound ro - fuse.roost home:/ rw
5 1 0:7 /.roost-files/sub /job rw - fuse.roost home:/a rw`
  expect(volumeLocationOf('/job/c', table)).toMatchObject({ path: '/a/sub/c' })
  expect(volumeLocationOf('/my grid/c', table)).toMatchObject({ volume: 'home', path: '/a b/c' })
  expect(volumeLocationOf('/bound', table)).toMatchObject({ path: '/sub', mount: { isReadOnly: true } })
  for (const path of ['/my grids', '/my grid/tmp/c']) expect(volumeLocationOf(path, table)).toBeUndefined()
})

test('a scan over a slow link needs few round trips, and a repeated lookup gets a fresh answer', async () => {
  let [nowMs, tripsCount] = [0, 0]
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  onTestFinished(() => clock.mockRestore())
  const volume = new MemoryVolume()
  const names = Array.from({ length: 100 }, (_, at) => String(at))
  for (const path of names) volume.fixture.execute({ type: 'make-directory', place: { path }, mode: 0o755 })
  const mount = await volume.mount(undefined, async (deliver) => {
    nowMs += 40
    tripsCount++
    return deliver()
  })
  const exists = async (name: string): Promise<boolean> => (await mount.call('lookup', 1, { name })).readUInt32LE() > 0
  for (const name of names) await exists(name)
  nowMs += 2_000
  tripsCount = 0
  for (const name of names.slice(1)) expect(await exists(name)).toBe(true)
  expect(tripsCount).toBe(16)
  for (const path of ['0', '99']) volume.fixture.execute({ type: 'remove', place: { path }, isDirectory: true })
  expect([await exists('99'), await exists('0')]).toEqual([false, false])
})

test.each([
  ['644', 65_534],
  ['600', 65_534],
  ['664', 0],
  ['604', 0],
])("shows another member's file of mode %s with user id %i", async (mode, uid) => {
  const volume = new MemoryVolume()
  volume.put('/f', 'text')
  volume.fixture.execute({ type: 'set', place: { path: '/f' }, mode: Number.parseInt(mode, 8) })
  const uidFor = async (member?: string): Promise<number> =>
    (await (await volume.mount(member)).call('lookup', 1, { name: 'f' })).readUInt32LE(108)
  expect([await uidFor(), await uidFor(OTHER)]).toEqual([0, uid])
})
