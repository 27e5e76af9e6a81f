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
