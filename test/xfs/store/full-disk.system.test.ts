import { mkdirSync, renameSync, rmdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { nodeDisk } from '../../../xfs/store/disk.ts'
import { objectHash } from '../../../xfs/store/object-hash.ts'
import { openFileStore } from '../../../xfs/store/open-store.ts'
import { NO_MOUNT, SmallDisk } from '../../support/small-disk.ts'

test('reports a full disk, keeps existing objects, and accepts writes again once there is space', async (context) => {
  const disk = SmallDisk.mount(8_192)
  if (disk === undefined) return context.skip(NO_MOUNT)
  onTestFinished(() => disk.unmount())
  let nowMs = 1_000_000
  const options = { directory: join(disk.path, 'store'), capacityBytes: 1_000_000_000 }
  const store = await openFileStore(options, { disk: nodeDisk, nowMs: () => nowMs, random: () => 0 })
  onTestFinished(() => store.close())
  const put = async (fill: number): Promise<void> => {
    const bytes = Buffer.alloc(200_000, fill)
    await store.put({ volume: 'home', hash: objectHash(bytes) }, bytes)
  }
  await put(1)
  const { usedBytes } = store.usage
  disk.fill()
  // The first write fails on the disk. The second is rejected in advance.
  await expect(put(2)).rejects.toMatchObject({ code: 'DISK_FULL' })
  nowMs += 10_000
  await expect(put(2)).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect(store.usage).toMatchObject({ usedBytes, freeBytes: 0, objectsCount: 1 })
  disk.free()
  nowMs += 10_000
  await put(2)
  await put(1)
  expect(store.usage.objectsCount).toBe(2)
})

test('confirms and serves its objects while the index cannot be written, and recovers afterwards', async (context) => {
  const disk = SmallDisk.mount(8_192)
  if (disk === undefined) return context.skip(NO_MOUNT)
  onTestFinished(() => disk.unmount())
  let nowMs = 1_000_000
  const damaged: unknown[] = []
  const options = { directory: disk.path, capacityBytes: 1e9, onDamaged: (name: unknown) => damaged.push(name) }
  const store = await openFileStore(options, { disk: nodeDisk, nowMs: () => nowMs, random: () => 0 })
  onTestFinished(() => store.close())
  const nameOf = (text: string) => ({ volume: 'home', hash: objectHash(Buffer.from(text)) })
  const put = (text: string): Promise<void> => store.put(nameOf(text), Buffer.from(text))
  await put('old')
  disk.fill()
  // The first few updates still fit in the last block of the index's log.
  for (let count = 0; count < 100; count++, nowMs++) await put('old')
  await store.verify(nameOf('old'))
  expect([String(await store.get(nameOf('old'))), damaged]).toEqual(['old', []])
  disk.free()
  expect(await store.deleteOlder(nameOf('old'), { beforeMs: nowMs - 1 })).toBe(false)

  // Make the first attempt to reopen the index fail.
  const current = join(disk.path, 'index/CURRENT')
  renameSync(current, `${current}.away`)
  mkdirSync(current)
  await expect(put('new')).rejects.toThrow('failed to open')
  rmdirSync(current)
  renameSync(`${current}.away`, current)
  await put('new')
  expect(await Array.fromAsync(store.names('home'))).toHaveLength(2)
})
