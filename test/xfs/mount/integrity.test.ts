import { constants } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { RoostError } from '../../../overlay/index.ts'
import { SLOW } from '../../support/long-test.ts'
import { MIB } from '../protocol/catalog/catalog-fixture.ts'
import { MemoryVolume } from './memory-mount.ts'

const { O_APPEND, O_RDONLY, O_WRONLY } = constants
/** The offset of the size in the reply to `getattr`. */
const SIZE_AT = 24

test.each([
  [0o700, 0o755, 0o700],
  [0o750, 0o775, 0o750],
  [0o755, 0o777, 0o777],
])('a program cannot open a private volume by copying a mode to its root (%#)', async (before, mode, after) => {
  const volume = new MemoryVolume()
  volume.fixture.execute({ type: 'set', place: { path: '/' }, mode: before })
  await (await volume.mount()).call('setattr', 1, { metadata: { mode } })
  expect(volume.fixture.catalog.describe(1).mode).toBe(after)
})

describe('a file that is replaced while it is open', () => {
  test('keeps its contents, size and node for each reader, also after its map has expired', async () => {
    const volume = new MemoryVolume()
    const mount = await volume.mount()
    const [texts, readers] = [['first', 'the second', '', '4'], []] as [
      string[],
      Awaited<ReturnType<typeof mount.open>>[],
    ]
    for (const text of texts) {
      volume.put('a', text)
      readers.push(await mount.open('a', 1, O_RDONLY))
    }
    volume.fixture.advance(2 * 3_600_000)
    expect(new Set(readers.map(({ node }) => node)).size).toBe(texts.length)
    for (const [at, reader] of readers.entries()) {
      expect((await reader.call('getattr')).readUInt32LE(SIZE_AT)).toBe(texts[at]!.length)
      expect(String(await reader.read())).toBe(texts[at])
      await reader.close()
    }
  })

  test('refuses writes at its old offsets, but takes appends', async () => {
    const volume = new MemoryVolume()
    volume.put('a', 'old')
    const editor = await (await volume.mount()).open('a')
    const logger = await (await volume.mount()).open('a', 1, O_WRONLY | O_APPEND)
    await Promise.all([editor.write(1, 'X'), logger.write(3, '+', O_APPEND)])
    volume.put('a', 'newer')
    await expect(editor.close()).rejects.toMatchObject({ code: 'ESTALE' })
    await logger.close()
    expect(volume.texts()).toEqual({ a: 'newer+' })
  })
})

describe('an append', () => {
  test.for([3, 67])('of %i MiB stays whole if another comes first', SLOW, async (count) => {
    const volume = new MemoryVolume()
    volume.put('a', 'head')
    const [slow, quick] = [await (await volume.mount()).open('a'), await (await volume.mount()).open('a')]
    const parts = Array.from({ length: count }, (_, at) => Buffer.alloc(MIB, `part ${at};`))
    const first = Buffer.alloc(2 * MIB + 5, 'first')
    for (const part of parts) await slow.write(0, part, O_APPEND)
    await quick.write(0, first, O_APPEND).then(quick.close)
    await slow.close()
    const stored = await (await (await volume.mount()).open('a')).read()
    expect(stored.equals(Buffer.concat([Buffer.from('head'), first, ...parts]))).toBe(true)
  })

  test('is read only at its final offset', async () => {
    const volume = new MemoryVolume()
    const [one, other] = [await (await volume.mount()).open('a'), await (await volume.mount()).open('a')]
    await one.write(0, 'one;', O_APPEND)
    await other.write(0, 'other;', O_APPEND).then(other.close)
    expect(String(await one.read())).toBe('other;one;')
  })

  test('overwrites nothing if it is mixed with other writes', async () => {
    const volume = new MemoryVolume()
    volume.put('a', 'head;')
    const [one, other] = [await (await volume.mount()).open('a'), await (await volume.mount()).open('a')]
    await one.write(0, 'H')
    await one.write(0, 'one;', O_APPEND)
    await other.write(0, 'other;', O_APPEND).then(other.close)
    await one.write(1, 'E').then(one.close)
    expect(volume.texts()).toEqual({ a: 'HEad;other;one;' })
  })
})

describe('a write that does not fit', () => {
  test('fails by itself, and all earlier ones are saved', async () => {
    const volume = new MemoryVolume()
    const mounts = [await volume.mount(), await volume.mount()]
    const files = [await mounts[0]!.open('a'), await mounts[1]!.open('b')]
    volume.fixture.execute({ type: 'set-policy', quotaBytes: 1_000 })
    const outcomes: string[] = []
    for (let at = 0; at < 14; at++)
      outcomes.push(
        await files[at % 2]!.write(0, 'x'.repeat(95), O_APPEND).then(
          () => 'ok',
          ({ code }) => code,
        ),
      )
    for (const file of files) await file.close()
    expect(outcomes).toEqual([...Array(10).fill('ok'), ...Array(4).fill('EDQUOT')])
    expect(volume.fixture.catalog.volume).toMatchObject({ usedBytes: 950 })
    for (const { fileSystem } of mounts) expect(await fileSystem.sync()).toMatchObject({ lostCount: 0 })
  })

  test.each([0, 100 * MIB])('fails by itself if full stores report %i free bytes', async (storableBytes) => {
    const volume = new MemoryVolume()
    const file = await (await volume.mount()).open('a')
    Object.assign(volume, { storableBytes, uploadError: new RoostError('ENOSPC', 'full') })
    await expect(file.write(0, 'lost')).rejects.toMatchObject({ code: 'ENOSPC' })
    volume.uploadError = undefined
    await file.write(0, 'ok').then(file.close)
    expect(volume.texts()).toEqual({ a: 'ok' })
  })
})

test('a write to a sealed volume asks full stores for room, and fails only if they make none', async () => {
  const volume = new MemoryVolume()
  volume.fixture.execute({ type: 'set-policy', consistency: 'sealed' })
  const file = await (await volume.mount()).open('a')
  Object.assign(volume, { storableBytes: 0, uploadError: new RoostError('ENOSPC', 'full') })
  await expect(file.write(0, 'lost')).rejects.toMatchObject({ code: 'ENOSPC' })
  volume.uploadError = undefined
  await file.write(0, 'o')
  await file.write(1, 'k').then(file.close)
  expect(volume.texts()).toEqual({ a: 'ok' })
  await expect.poll(() => volume.released.length).toBe(1)
})

test('many writes need few reservations, and an idle mount returns the rest', async () => {
  const volume = new MemoryVolume()
  volume.fixture.execute({ type: 'set-policy', quotaBytes: 100 * MIB })
  const mount = await volume.mount()
  const file = await mount.open('a')
  for (let at = 0; at < 500; at++) await file.write(0, 'line', O_APPEND)
  await file.close()
  expect(volume.commitsCount).toBeLessThan(10)
  await expect.poll(() => (mount.fileSystem.tick(), volume.fixture.catalog.chargedBytes)).toBe(2_000)
})

test.each(['OBJECT_CORRUPT', 'STORES_UNREACHABLE'] as const)('%s affects only its file', async (code) => {
  const volume = Object.assign(new MemoryVolume(), { timeoutMs: 300, readError: new RoostError(code, 'no chunk') })
  volume.put('damaged', 'text')
  const mount = await volume.mount()
  const damaged = await mount.open('damaged')
  await expect(damaged.write(0, 'more', O_APPEND)).rejects.toMatchObject({ code })
  await damaged.write(1, 'X')
  await damaged.call('release')
  expect(await mount.fileSystem.sync()).toEqual({
    pid: process.pid,
    lostCount: 1,
    lastLoss: `damaged: no chunk; kept in ${volume.recovered()[0]?.file}`,
  })
  const other = await mount.open('other')
  await other.write(0, 'fine').then(other.close)
  expect(volume.texts()).toEqual({ damaged: 'text', other: 'fine' })
})
