import { constants } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { InodeCache } from '../../../xfs/mount/session/inode-cache.ts'
import { READ_LEASE_MS, type MountChange } from '../../../xfs/protocol/index.ts'
import { CatalogFixture, OTHER, OWNER, STORE } from '../protocol/catalog/catalog-fixture.ts'
import { MemoryVolume, type MemoryMount } from './memory-mount.ts'

vi.mock('node:timers/promises', async (original) => ({
  ...(await original<object>()),
  setTimeout: (ms: number) => new Promise((resolve) => setTimeout(resolve, ms)),
}))
beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date', 'performance'] }))
afterEach(() => void vi.useRealTimers())

const ROUND_TRIP_MS = 40
const NAMES = Array.from({ length: 200 }, (_, at) => `file-${1_000 + at}`)
const MKDIR = { type: 'make-directory', place: { path: '/new' }, mode: 0o755 } as const

async function finish<Result>(work: Promise<Result>): Promise<Result> {
  const progress = { isDone: false }
  void Promise.allSettled([work]).then(() => (progress.isDone = true))
  while (!progress.isDone) await vi.advanceTimersByTimeAsync(1)
  return work
}

async function read(mount: MemoryMount, name: string): Promise<string> {
  const file = await mount.open(name, 1, constants.O_RDONLY)
  return String(await file.read().finally(file.close))
}

/** Mounts a volume over a slow link, and reads enough files to get a lease. */
async function startReading(by = OWNER) {
  const volume = new MemoryVolume()
  for (const name of NAMES) volume.put(`/${name}`, name)
  volume.fixture.execute({ type: 'set', place: { path: '/file-1010' }, mode: 0o600 })
  const link = { isCut: false }
  const mount = await finish(
    volume.mount(by, async (deliver) => {
      do await sleep(ROUND_TRIP_MS)
      while (link.isCut)
      return deliver()
    }),
  )
  for (const name of NAMES.slice(0, 5)) await finish(read(mount, name))
  expect(volume.fixture.catalog.rows.mounts.readLeases.size).toBe(1)
  return { volume, mount, link }
}

test('reads a directory without a round trip for each file, and then returns the lease', async () => {
  const { volume, mount } = await startReading()
  const startMs = performance.now()
  for (const name of NAMES) expect(await finish(read(mount, name))).toBe(name)
  expect((performance.now() - startMs) / ROUND_TRIP_MS).toBeLessThan(NAMES.length / 4)
  await vi.advanceTimersByTimeAsync(2_000)
  expect(volume.fixture.catalog.rows.mounts.readLeases.size).toBe(0)
})

test('a lease does not open a file that the member may not read', async () => {
  const { mount } = await startReading(OTHER)
  await expect(finish(read(mount, 'file-1010'))).rejects.toMatchObject({ code: 'EACCES' })
})

test.each([
  ['awake', false, 600],
  ['asleep', true, READ_LEASE_MS],
])('a writer waits for a holder that is %s, which then sees the change', async (_state, isCut, waitMs) => {
  const { volume, mount, link } = await startReading()
  link.isCut = isCut
  expect(volume.fixture.propose(MKDIR)).toBe('busy')
  await vi.advanceTimersByTimeAsync(waitMs)
  expect(volume.fixture.propose(MKDIR)).not.toBe('busy')
  volume.put('/file-1006', 'changed')
  link.isCut = false
  expect(await finish(read(mount, 'file-1006'))).toBe('changed')
})

test('a holder whose monotonic clock stood still during a suspension drops its lease', async () => {
  const { volume, mount } = await startReading()
  vi.setSystemTime(Date.now() + 60_000)
  volume.put('/file-1006', 'changed')
  expect(await finish(read(mount, 'file-1006'))).toBe('changed')
})

test('a lease holds writers back before it is applied, and on a new leader', () => {
  const fixture = new CatalogFixture()
  const changes: MountChange[] = [{ type: 'lease-reads' }]
  const commit = fixture.propose({ type: 'mount-batch', volume: 'home-000000000000', mount: 1, sequence: 1, changes })
  expect(fixture.propose(MKDIR)).toBe('busy')
  expect(commit !== 'busy' && commit()).toMatchObject({ outcomes: [1] })
  const successor = fixture.catalog.blank()
  Array.from(fixture.catalog.snapshot(), successor.restore())
  const hold = () => successor.hold({ ...MKDIR, by: OWNER, atMs: 0 }, '', STORE)
  expect(hold()).toBe('busy')
  vi.advanceTimersByTime(READ_LEASE_MS)
  expect(hold()).toBeUndefined()
})

test.each([
  ['lease 6', true],
  ['query 6, lease 6', true],
  ['query 6, lease 6, query 7, lease 7', true],
  ['query 6, lease 7', false],
  ['query 7, lease 7', false],
  ['query 6, query 7, lease 6, query 7', false],
  ['query 6, query 7, lease 7', false],
])('after the replies "%s", what was cached at serial number 5 is current: %s', (replies, isCurrent) => {
  const [cache, askedMs] = [new InodeCache(), performance.now()]
  for (const [kind, serial] of ['query 5', ...replies.split(', ')].map((reply) => reply.split(' ')))
    cache.saw({ serial: Number(serial), askedMs }, kind === 'lease')
  expect(cache.isCurrent({ serial: 5, askedMs })).toBe(isCurrent)
})
