import { beforeAll, describe, expect, test, vi } from 'vitest'
import { Abort, RoostError, seededRng } from '../../../../overlay/index.ts'
import { Simulation } from '../../../../sim/engine/index.ts'
import { FilesGrid, VOLUME, type FileDaemon } from '../../../../sim/files/index.ts'
import { digestOf } from '../../../../sim/files/object-disk.ts'
import type { FileHandle, OpenOptions } from '../../../../xfs/protocol/index.ts'
import { LOCK_MS } from '../../../../xfs/protocol/catalog/locks.ts'

/** File handles on simulated machines that share a volume. */

const MIB = 1_048_576
const BOUND_MS = 60 * 60_000
const simulation = new Simulation({ seed: 1 })
const grid = new FilesGrid(simulation, 3)
let daemons: readonly FileDaemon[]
beforeAll(async () => {
  await simulation.run(5_000)
  daemons = grid.daemons
  const [maker] = daemons
  await run(async () => {
    await maker!.volumes.make(VOLUME, maker!.member, { copiesCount: 2, quorumCount: 2 })
    await maker!.volume.execute('entry', { type: 'set', place: { path: '/' }, mode: 0o777 })
  })
})

const run = <Result>(act: () => Promise<Result>): Promise<Result> => simulation.runTask(act, BOUND_MS)
const open = (at: number, path: string, options: Partial<OpenOptions> = {}): Promise<FileHandle> =>
  daemons[at]!.handles.open(daemons[at]!.volume, path, { mode: 0o666, signal: new Abort(), ...options })
const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text)
const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)
const fails = (code: string) => expect.objectContaining({ code })

/** Writes the first byte of each of 16 chunks, which makes the handle upload them and register them in a draft. */
async function markChunks(handle: FileHandle, mark: string): Promise<void> {
  for (let index = 0; index < 16; index++) await handle.write(index * MIB, bytesOf(mark))
}

/** Syncs a handle of the first machine. The catalog commits the changes, but its reply does not arrive. */
async function syncWithoutReply(handle: FileHandle): Promise<void> {
  const { volume } = daemons[0]!
  const execute = volume.execute.bind(volume)
  using _spy = vi.spyOn(volume, 'execute').mockImplementationOnce(async (type, command) => {
    await execute(type, command)
    throw new RoostError('GROUP_UNREACHABLE', 'no reply', { certain: false })
  })
  await expect(handle.sync()).rejects.toEqual(fails('GROUP_UNREACHABLE'))
}

/** Returns the first byte of each chunk of a file, as another machine sees it. */
async function marksOf(path: string): Promise<string> {
  const handle = await open(2, path)
  let marks = ''
  for (let at = 0; at < (await handle.sizeBytes()); at += MIB) marks += textOf(await handle.read(at, 1))
  return marks
}

/** A model of a file: its non-zero bytes by offset, and its size. */
interface Content {
  readonly bytes: ReadonlyMap<number, number>
  readonly sizeBytes: number
}
type Change = { readonly at: number; readonly written: readonly number[] } | { readonly sizeBytes: number }

/** Applies a change to the model. */
function changed({ bytes, sizeBytes }: Content, change: Change): Content {
  if ('sizeBytes' in change)
    return { bytes: new Map([...bytes].filter(([at]) => at < change.sizeBytes)), sizeBytes: change.sizeBytes }
  const written = change.written.map((byte, nth) => [change.at + nth, byte] as const)
  return { bytes: new Map([...bytes, ...written]), sizeBytes: Math.max(sizeBytes, change.at + written.length) }
}

/** A handle and its expected view: the file as it was opened, plus the handle's own changes. */
interface Seen {
  readonly handle: FileHandle
  view: Content | undefined
  changes: Change[]
}

test('property: two writers each see their own changes, and the file ends up with all changes in sync order', async () => {
  const rng = seededRng(7)
  const drawAt = (): number => Math.max(0, rng.below(20) * MIB + rng.below(5) - 2)
  for (let round = 0; round < 3; round++) {
    const path = `/law-${round}`
    let file: Content = { bytes: new Map(), sizeBytes: 0 }
    await run(async () => {
      await (await open(0, path)).close()
      const both: Seen[] = []
      for (const at of [0, 1]) both.push({ handle: await open(at, path), view: file, changes: [] })
      for (let step = 0; step < 60; step++) {
        const seen = both[rng.below(2)]!
        seen.view ??= file
        const kind = rng.below(16)
        if (kind < 9) {
          const change = { at: drawAt(), written: Array.from({ length: 1 + rng.below(4) }, () => 1 + rng.below(255)) }
          await seen.handle.write(change.at, Uint8Array.from(change.written))
          seen.changes.push(change)
          seen.view = changed(seen.view, change)
        } else if (kind < 10) {
          const change = { sizeBytes: drawAt() }
          await seen.handle.truncate(change.sizeBytes)
          seen.changes.push(change)
          seen.view = changed(seen.view, change)
        } else if (kind < 11) {
          await seen.handle.sync()
          file = seen.changes.reduce(changed, file)
          if (seen.changes.length > 0) Object.assign(seen, { view: undefined, changes: [] })
        } else {
          const { bytes, sizeBytes } = seen.view
          const at = drawAt()
          const length = Math.max(0, Math.min(6, sizeBytes - at))
          const expected = Array.from({ length }, (_, nth) => bytes.get(at + nth) ?? 0)
          expect([round, step, at, ...(await seen.handle.read(at, 6))]).toEqual([round, step, at, ...expected])
        }
      }
      for (const { handle, changes } of both) {
        await handle.close()
        file = changes.reduce(changed, file)
      }
      const last = await open(2, path)
      expect(await last.sizeBytes()).toBe(file.sizeBytes)
      for (const [at, byte] of file.bytes) expect([at, ...(await last.read(at, 1))]).toEqual([at, byte])
    })
  }
})

describe('a handle', () => {
  test.each([1_023, 1_024, 3_000])("keeps another writer's bytes between %i separate writes", async (count) => {
    await run(async () => {
      const path = `/interleaved-${count}`
      await (await open(0, path)).close()
      const [one, other] = [await open(0, path), await open(1, path)]
      for (let nth = 0; nth < count; nth++) await one.write(2 * nth, bytesOf('a'))
      await other.write(0, bytesOf('-b'.repeat(count)))
      await other.close()
      await one.close()
      expect(textOf(await (await open(2, path)).read(0, MIB))).toBe('ab'.repeat(count))
    })
  })

  test("keeps another writer's bytes in a chunk that it has uploaded, changed and truncated", async () => {
    await run(async () => {
      await (await open(0, '/uploaded')).close()
      const [one, other] = [await open(0, '/uploaded'), await open(1, '/uploaded')]
      const reused = Buffer.from('aa')
      await one.write(5, reused)
      for (let index = 0; index < 16; index++) await one.write(index * MIB, reused.fill('b'))
      await one.write(3, bytesOf('c'))
      await one.truncate(6)
      await one.truncate(8)
      await other.write(0, bytesOf('----------'))
      await other.close()
      await one.close()
      expect(textOf(await (await open(2, '/uploaded')).read(0, MIB))).toBe('bb-c-a\0\0')
    })
  })

  test('does not bring back a truncated chunk that it had uploaded and then changed again', async () => {
    await run(async () => {
      const handle = await open(0, '/regrown')
      await markChunks(handle, 'a')
      await handle.write(15 * MIB, bytesOf('b'))
      await handle.truncate(15 * MIB)
      await handle.truncate(15 * MIB + 1)
      await handle.close()
      expect(await marksOf('/regrown')).toBe(`${'a'.repeat(15)}\0`)
    })
  })

  test('can repeat a large sync whose reply was lost', async () => {
    await run(async () => {
      const handle = await open(0, '/repeated')
      await markChunks(handle, 'a')
      await syncWithoutReply(handle)
      await handle.close()
      expect(await marksOf('/repeated')).toBe('a'.repeat(16))
    })
  })

  test('starts a new draft after a write has found that the old one is gone', async () => {
    await run(async () => {
      const handle = await open(0, '/redrafted')
      await markChunks(handle, 'a')
      await syncWithoutReply(handle)
      await expect(markChunks(handle, 'b')).rejects.toEqual(fails('ESTALE'))
      await handle.write(16 * MIB, bytesOf('c'))
      await handle.close()
      expect(await marksOf('/redrafted')).toBe(`${'b'.repeat(16)}c`)
    })
  })

  test('keeps its writes if it cannot upload them again after a truncation', async () => {
    await run(async () => {
      const handle = await open(0, '/reuploaded')
      await markChunks(handle, 'a')
      await handle.truncate(3 * MIB)
      const failing = vi.spyOn(daemons[0]!.objects, 'get').mockRejectedValue(new RoostError('TIMEOUT', 'no reply'))
      await expect(handle.sync())
        .rejects.toEqual(fails('STORES_UNREACHABLE'))
        .finally(() => failing.mockRestore())
      await expect(open(2, '/reuploaded', { mode: undefined })).rejects.toEqual(fails('ENOENT'))
      await handle.close()
      expect(await marksOf('/reuploaded')).toBe('aaa')
    })
  })

  test('can still read a deleted file, and reports that its writes are lost', async () => {
    await run(async () => {
      const handle = await open(0, '/gone')
      await handle.write(0, bytesOf('hello'))
      await handle.sync()
      await handle.write(0, bytesOf('J'))
      await daemons[1]!.volume.execute('done', { type: 'remove', place: { path: '/gone' }, isDirectory: false })
      expect(textOf(await handle.read(0, 9))).toBe('Jello')
      await expect(handle.close()).rejects.toEqual(fails('ESTALE'))
    })
  })

  test('keeps its writes after hours of inactivity, even if the stores have deleted them', async () => {
    const whole = Uint8Array.from({ length: MIB }, (_, at) => 1 + (at % 250))
    const handle = await run(async () => {
      const begun = await open(0, '/idle')
      await begun.write(0, whole)
      return begun
    })
    await simulation.run(2 * 3_600_000)
    const name = { volume: grid.catalog!.volume!.id, hash: digestOf(whole) }
    expect(daemons.some(({ self }) => grid.machines.get(self)!.disk.hasIntact(name))).toBe(true)
    for (const { store } of daemons) await store.delete(name)
    await run(() => handle.sync())
    expect(await run(async () => (await open(2, '/idle')).read(0, MIB))).toEqual(whole)
  })

  test('does not overwrite concurrent changes in strict mode', async () => {
    await run(async () => {
      const mine = await open(0, '/strict')
      await mine.write(0, bytesOf('mine'))
      await mine.sync()
      const strict = await open(0, '/strict', { isStrict: true })
      await mine.write(4, bytesOf('!'))
      await mine.close()
      await strict.write(0, bytesOf('M'))
      await expect(strict.sync()).rejects.toEqual(fails('ESTALE'))
      expect(textOf(await strict.read(0, 9))).toBe('Mine')
    })
  })

  test("sees the previous lock holder's writes after locking", async () => {
    await run(async () => {
      const [one, other] = [await open(0, '/counter'), await open(1, '/counter')]
      const whole = { from: 0 }
      const add = async (handle: FileHandle): Promise<void> => {
        await handle.lock(whole, { isExclusive: true, waitMs: 10_000 })
        const count = Number(textOf(await handle.read(0, 9)))
        await handle.write(0, bytesOf(String(count + 1)))
        await handle.unlock(whole)
      }
      for (let round = 0; round < 3; round++) await Promise.all([add(one!), add(other!)])
      expect(textOf(await (await open(2, '/counter')).read(0, 9))).toBe('6')
    })
  })
})

test('a partitioned machine loses its locks and cannot commit the writes made under them', async () => {
  const [one, other] = await run(async () => [await open(0, '/cut'), await open(1, '/cut')])
  await run(() => one!.lock({ from: 0 }, { isExclusive: true }))
  await run(() => expect(other!.lock({ from: 0 }, { isExclusive: true, waitMs: 100 })).rejects.toEqual(fails('EAGAIN')))
  await run(() => one!.write(0, bytesOf('late')))
  simulation.network.partition([[daemons[0]!.self]])
  await run(() => other!.lock({ from: 0 }, { isExclusive: true, waitMs: 4 * LOCK_MS }))
  await run(() => other!.write(0, bytesOf('right')))
  await run(() => other!.unlock({ from: 0 }))
  simulation.network.heal()
  await simulation.run(10_000)
  await run(() => expect(one!.sync()).rejects.toEqual(fails('ENOLCK')))
  expect(textOf(await run(async () => (await open(2, '/cut')).read(0, 9)))).toBe('right')
})
