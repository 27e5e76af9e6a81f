import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { objectHash, openStore, type ObjectStore } from '../../../xfs/store/index.ts'
import { nodeDisk } from '../../../xfs/store/disk.ts'
import { openFileStore } from '../../../xfs/store/open-store.ts'
import type { ObjectName } from '../../../xfs/protocol/index.ts'
import { failLevel } from '../../support/failing-level.ts'

const CAPACITY_BYTES = 100_000

let directory: string
let store: ObjectStore

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'roost-objects-'))
  store = await openStore({ directory, capacityBytes: CAPACITY_BYTES })
})

afterEach(async () => {
  await store.close()
  await rm(directory, { recursive: true })
})

describe('an object store', () => {
  it('returns a stored object after being reopened', async () => {
    const name = await put('some bytes')
    await store.close()
    store = await openStore({ directory, capacityBytes: CAPACITY_BYTES })
    expect(Buffer.from(await store.get(name)).toString()).toBe('some bytes')
    expect(store.usage).toMatchObject({ objectsCount: 1 })
  })

  it('detects damage to a large object in a quick read', async () => {
    const name = await put('a'.repeat(70_000))
    expect(await store.get(name, { isQuick: true })).toHaveLength(70_000)
    const pack = join(directory, 'packs', ...(await readdir(join(directory, 'packs'))), '0')
    await writeFile(pack, (await readFile(pack)).fill('b', 50_000, 50_001))
    await expect(store.get(name, { isQuick: true })).rejects.toMatchObject({ code: 'OBJECT_CORRUPT' })
  })

  it('rejects data that does not match the hash', async () => {
    const name = nameOf('one thing')
    await expect(store.put(name, Buffer.from('another'))).rejects.toMatchObject({ code: 'OBJECT_CORRUPT' })
    expect(await store.has(name)).toBe(false)
  })

  it('accepts the same object repeatedly and counts it once', async () => {
    await Promise.all([put('some bytes'), put('some bytes')])
    await put('some bytes')
    expect(store.usage).toMatchObject({ objectsCount: 1 })
  })

  it('rejects an object when full, and accepts it once there is space', async () => {
    const first = await put('a'.repeat(60_000))
    await expect(put('b'.repeat(60_000))).rejects.toMatchObject({ code: 'STORE_FULL' })
    await store.delete(first)
    await put('b'.repeat(60_000))
  })

  it('keeps nothing of an object that it could not index, and accepts it later', async () => {
    await put('first')
    const { usedBytes } = store.usage
    failLevel('_batch')
    failLevel('_open')
    for (const _failure of ['write', 'reopening'])
      await expect(put('second')).rejects.toMatchObject({ code: 'DISK_FULL' })
    expect(await listed()).toEqual([nameOf('first').hash])
    expect(store.usage).toMatchObject({ usedBytes, objectsCount: 1 })
    expect(await store.get(await put('second'))).toHaveLength(6)
  })

  it('keeps an object whose deletion could not be indexed', async () => {
    const name = await put('first')
    failLevel('_batch')
    await expect(store.delete(name)).rejects.toMatchObject({ code: 'DISK_FULL' })
    expect(await store.get(name)).toHaveLength(5)
    await store.delete(name)
    expect(store.usage).toMatchObject({ usedBytes: 0, objectsCount: 0 })
  })

  it('does not collect an object that was put again while the index could not record it', async () => {
    let nowMs = 1_000
    await store.close()
    const runtime = { disk: nodeDisk, nowMs: () => nowMs, random: () => 0 }
    store = await openFileStore({ directory, capacityBytes: CAPACITY_BYTES }, runtime)
    const name = await put('first')
    nowMs = 2_000
    failLevel('_batch')
    await put('first')
    expect(await store.deleteOlder(name, { beforeMs: 2_000 })).toBe(false)
    expect(await store.deleteOlder(name, { beforeMs: 2_001 })).toBe(true)
  })

  it("lists a volume's objects in hash order, starting after any hash", async () => {
    const names = await Promise.all(Array.from({ length: 20 }, (_, index) => put(`object ${index}`)))
    await store.put(nameOf('other', 'elsewhere'), Buffer.from('other'))
    const hashes = names.map(({ hash }) => hash).sort()
    expect(await listed()).toEqual(hashes)
    expect(await listed(hashes[7])).toEqual(hashes.slice(8))
  })

  it('lists the volumes that it has objects for', async () => {
    for (const volume of ['b', 'a-b', 'a']) await store.put(nameOf('thing', volume), Buffer.from('thing'))
    await store.delete(nameOf('thing', 'b'))
    expect((await store.volumes()).toSorted()).toEqual(['a', 'a-b'])
  })

  it('reports a missing object and rejects invalid names', async () => {
    await expect(store.get(nameOf('nothing'))).rejects.toMatchObject({ code: 'OBJECT_NOT_FOUND' })
    await writeFile(join(directory, 'secret'), 'secret')
    for (const hash of ['../../../secret', '', 'A'.repeat(64)])
      await expect(store.get({ volume: 'home', hash })).rejects.toMatchObject({ code: 'USAGE' })
    await expect(store.get({ volume: '..', hash: objectHash(Buffer.of()) })).rejects.toMatchObject({ code: 'USAGE' })
  })
})

function nameOf(text: string, volume = 'home'): ObjectName {
  return { volume, hash: objectHash(Buffer.from(text)) }
}

async function put(text: string): Promise<ObjectName> {
  await store.put(nameOf(text), Buffer.from(text))
  return nameOf(text)
}

async function listed(after?: string): Promise<string[]> {
  const hashes: string[] = []
  for await (const { hash } of store.names('home', after)) hashes.push(hash)
  return hashes
}
