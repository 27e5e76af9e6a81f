import { randomBytes } from 'node:crypto'
import { cpSync, globSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { health } from '../../../xfs/commands/health.ts'
import { where } from '../../../xfs/commands/list.ts'
import { showSpace } from '../../../xfs/commands/space.ts'
import { makeVolume, policy } from '../../../xfs/commands/volumes.ts'
import type { FileChunks, VolumeHealth } from '../../../xfs/service/index.ts'
import { objectHash } from '../../../xfs/store/index.ts'
import { LiveGrid } from '../../support/live-grid.ts'
import { until } from '../../support/machine.ts'
import { NO_MOUNT, SmallDisk } from '../../support/small-disk.ts'

/**
 * Injects faults into five real daemons in three zones. The first is alone in its zone, so it has a replica of
 * everything.
 */

const ZONES = ['a', 'b', 'b', 'c', 'c']
const USER = 2
const MIB = 1_048_576
const large = randomBytes(32 * MIB)
const disk = SmallDisk.mount(400 * 1_024)
let grid: LiveGrid
let ids: string[]

beforeAll(async () => {
  grid = await LiveGrid.start(ZONES.length, () => {}, { members: 1 })
  ids = (await grid.daemons()).map(({ id }) => id)
  if (disk) {
    await grid.kill(1)
    cpSync(join(storeOf(1), 'disk.json'), join(disk.path, 'disk.json'))
    rmSync(storeOf(1), { recursive: true })
    symlinkSync(disk.path, storeOf(1))
    await grid.restart(1)
  }
  for (const [at, Zone] of ZONES.entries()) {
    const body = JSON.stringify({ set: { Zone } })
    await grid.fetchOf(at + 1)('/labels', { method: 'PUT', headers: { 'content-type': 'application/json' }, body })
  }
  for (const { number } of await grid.daemons())
    await until(`daemon ${number} knows all zones`, async () => {
      const nodes = await grid.nodes(number)
      return nodes.filter(({ attributes, state }) => attributes['Zone'] && state === 'alive').length === ZONES.length
    })
  await allOffer()
  await grid.command(USER, (context) => makeVolume(context, 'home', {}))
})
afterAll(async () => {
  await grid.end()
  disk?.unmount()
})

const storeOf = (number: number): string => join(grid.dir, `${number}/plugins/xfs/store`)
const chunksOf = async (path: string): Promise<FileChunks['pieces']> =>
  (await grid.command(USER, (context) => where(context, `home:/${path}`))).pieces
const healthOf = async (options = {}): Promise<VolumeHealth> =>
  (await grid.command(USER, (context) => health(context, 'home', options))).volumes[0]
const allOffer = (): Promise<void> =>
  until('all stores are known', async () => (await grid.command(USER, showSpace)).stores.length === ZONES.length)
const write = (path: string, body: unknown): Promise<Response> =>
  grid.fetchOf(USER)(`/xfs/files/home/${path}`, { method: 'PUT', body, duplex: 'half' } as RequestInit)
const read = async (path: string, at = USER): Promise<Uint8Array> =>
  (await grid.fetchOf(at)(`/xfs/files/home/${path}`)).bytes()

async function allHave(copiesCount: number): Promise<void> {
  await until(
    `everything has ${copiesCount} copies`,
    async () => {
      const { byCopies, objectsCount } = await healthOf({ now: true })
      return byCopies![copiesCount] === objectsCount
    },
    90_000,
  )
}

test('detects a flipped byte on disk, reads from another store and repairs the object', async () => {
  const bytes = randomBytes(MIB)
  await write('flipped', bytes)
  // A write waits only briefly for the copies beyond its quorum.
  await allHave(3)
  const [pack] = globSync(join(storeOf(1), 'packs/*/*'))
  const packed = readFileSync(pack!)
  packed[MIB / 2]! ^= 1
  writeFileSync(pack!, packed)
  const [chunk] = await chunksOf('flipped')
  const fromThere = grid.fetchOf(USER)(`/xfs/volumes/home/objects/${ids[0]}/${chunk!.hash}`)
  await expect(fromThere).rejects.toMatchObject({ code: 'STORES_UNREACHABLE' })
  expect(globSync(join(storeOf(1), 'damaged/*'))).toHaveLength(1)
  await grid.command(1, (context) => where(context, 'home:/flipped'))
  expect(bytes.equals(await read('flipped', 1))).toBe(true)
  await allHave(3)
  expect(globSync(join(storeOf(1), 'packs/*/*')).some((file) => readFileSync(file).includes(bytes))).toBe(true)
})

// This must precede the full disk, whose fences would make the writer drop the killed store's receipts.
test('a write survives a store being killed partway', async () => {
  await write(
    'large',
    interrupted(large, () => grid.kill(4)),
  )
  expect((await chunksOf('large')).some(({ stores }) => stores.includes(ids[3]!))).toBe(true)
  expect(large.equals(await read('large'))).toBe(true)
  await grid.restart(4)
  await allHave(3)
})

test('a write moves to other stores if a disk fills up, and the disk is offered again once it has space', async ({
  skip,
}) => {
  skip(!disk, NO_MOUNT)
  const bytes = randomBytes(24 * MIB)
  const fill = async (): Promise<void> => {
    const first = `/xfs/volumes/home/objects/${ids[0]}/${objectHash(bytes.subarray(0, MIB))}`
    await until('the disk has the first chunk', async () => {
      const response = await grid
        .fetchOf(USER)(first)
        .catch(() => undefined)
      return (await response?.bytes())?.length === MIB
    })
    disk!.fill()
  }
  await write('filling', interrupted(bytes, fill)).finally(() => disk!.free())
  const chunks = await chunksOf('filling')
  expect(chunks[0]!.stores).toContain(ids[0])
  // This need not be the last chunk, because a failed write frees its space again.
  expect(chunks.some(({ stores }) => !stores.includes(ids[0]!))).toBe(true)
  expect(bytes.equals(await read('filling'))).toBe(true)
  await allHave(3)
  await allOffer()
})

test('a restarted store answers the first request', async () => {
  const [chunk] = await chunksOf('flipped')
  const store = chunk!.stores.find((id) => ids.indexOf(id) >= 3)!
  const ask = async (): Promise<Uint8Array> =>
    (await grid.fetchOf(USER)(`/xfs/volumes/home/objects/${store}/${chunk!.hash}`)).bytes()
  await ask()
  await grid.kill(ids.indexOf(store) + 1)
  await grid.restart(ids.indexOf(store) + 1)
  await allHave(3)
  expect(await ask()).toHaveLength(MIB)
})

test('reads and writes continue when a whole zone is killed', async () => {
  const parts: Uint8Array[] = []
  for await (const part of (await grid.fetchOf(USER)('/xfs/files/home/large')).body!)
    if (parts.push(part) === 1) await Promise.all([grid.kill(4), grid.kill(5)])
  expect(large.equals(Buffer.concat(parts))).toBe(true)
  await write('meanwhile', 'two zones are enough')
  expect(String(Buffer.from(await read('meanwhile')))).toBe('two zones are enough')
  await Promise.all([grid.restart(4), grid.restart(5)])
})

test('repair continues when a store is killed, and completes when it returns', async () => {
  await grid.command(USER, (context) => policy(context, 'home', { copies: 5 }))
  await until('copies are being made', async () => (await chunksOf('large')).some(({ stores }) => stores.length > 3))
  await grid.kill(3)
  await allHave(4)
  await grid.restart(3)
  await allHave(5)
  for (const [at, { hash }] of (await chunksOf('large')).entries()) {
    const copy = await grid.fetchOf(USER)(`/xfs/volumes/home/objects/${ids[2]}/${hash}`)
    expect(large.subarray(at * MIB, (at + 1) * MIB).equals(await copy.bytes())).toBe(true)
  }
})

/**
 * Streams data and injects a fault 2 MiB before the end. The writer's buffer is smaller than the rest, so some
 * chunks are already stored.
 */
function interrupted(bytes: Buffer, happen: () => unknown): ReadableStream<Uint8Array> {
  const chunks = async function* (): AsyncGenerator<Uint8Array, void> {
    for (let from = 0; from < bytes.length; from += MIB) {
      if (from === bytes.length - 2 * MIB) await happen()
      yield bytes.subarray(from, from + MIB)
    }
  }
  return ReadableStream.from(chunks()) as ReadableStream<Uint8Array>
}
