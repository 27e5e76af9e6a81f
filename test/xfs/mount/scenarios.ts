import { constants } from 'node:fs'
import { expect, vi } from 'vitest'
import { RoostError, type Rng } from '../../../overlay/index.ts'
import { RecoveredFile } from '../../../xfs/mount/journal/index.ts'
import type { MemoryMount, MemoryVolume } from './memory-mount.ts'

/** Workloads for the simulation. Each plays the part of the kernel that it depends on. */

interface Stage {
  readonly volume: MemoryVolume
  readonly mounts: readonly [MemoryMount, MemoryMount]
  readonly rng: Rng
  sleep(ms: number): Promise<unknown>
}

export type Scenario = (stage: Stage) => Promise<void>

const ROUNDS_COUNT = 12
const PAGE_BYTES = 4_096
/** A thread id that no real process has. */
const THREAD = 2 ** 30
/** Offsets in the reply to `lookup`. */
const ENTRY = { validS: 16, validNs: 32, mode: 100 } as const

/** Every accepted append ends up in the volume or in a recovered file, once. */
async function refusals({ volume, mounts, rng, sleep }: Stage): Promise<void> {
  const accepted: string[] = []
  let kept = ''
  // A real disk would make the order of events differ between runs.
  vi.spyOn(RecoveredFile.prototype, 'add').mockImplementation(async (writes) => {
    for await (const written of writes) if ('bytes' in written) kept += Buffer.from(written.bytes).toString()
  })
  for (let round = 0; round < ROUNDS_COUNT; round++) {
    const file = await mounts[rng.below(2)]!.open('log')
    const append = (line: string) => file.write(0, `${line};`, constants.O_APPEND).then(() => accepted.push(line))
    await append(`${round}a`)
    const code = (['CATALOG_OUTDATED', 'DENIED', 'ENOSPC', 'CREDENTIAL_REVOKED'] as const)[rng.below(5)]
    volume.uploadError = code && new RoostError(code, 'refused')
    const passing = sleep(rng.below(2_000)).then(() => (volume.uploadError = undefined))
    const [outcome] = await Promise.allSettled([append(`${round}b`).finally(file.close), passing])
    if (!code || code === 'CATALOG_OUTDATED') expect(outcome.status).toBe('fulfilled')
  }
  const found = `${volume.texts()['log']}${kept}`.split(';').filter(Boolean)
  expect(found.sort(), 'the log differs from the model').toEqual(accepted.sort())
}

/** One mount replaces a directory or a link, and the other's next `open` sees it through a cache of names. */
async function publishing({ mounts: [writer, reader], rng }: Stage): Promise<void> {
  const cached = new Map<string, { readonly entry: Buffer; readonly untilMs: number }>()
  const walk = async (at: number, name: string): Promise<number> => {
    const known = cached.get(`${at}/${name}`)
    const entry = known && performance.now() < known.untilMs ? known.entry : await reader.call('lookup', at, { name })
    const validMs = entry.readUInt32LE(ENTRY.validS) * 1_000 + entry.readUInt32LE(ENTRY.validNs) / 1e6
    if (entry !== known?.entry) cached.set(`${at}/${name}`, { entry, untilMs: performance.now() + validMs })
    const isLink = (entry.readUInt32LE(ENTRY.mode) & constants.S_IFMT) === constants.S_IFLNK
    return isLink ? walk(at, String(await reader.call('readlink', entry.readUInt32LE()))) : entry.readUInt32LE()
  }
  const open = async (): Promise<number> => {
    const node = await walk(await walk(await walk(1, 'latest'), 'sub'), 'x')
    await reader.call('open', node, { flags: constants.O_RDONLY })
    return node
  }
  const rename = (name: string, toName: string) => writer.call('rename', 1, { name, toNode: 1, toName, flags: 0 })
  const nodes: number[] = []
  for (let round = 0; round < ROUNDS_COUNT; round++) {
    const sub = await writer.call('mkdir', await writer.mkdir(`v${round}`), { name: 'sub', mode: 0o755 })
    const file = await writer.open('x', sub.readUInt32LE())
    await file.close()
    nodes.push(file.node)
  }
  reader.pid = THREAD
  for (const [round, node] of nodes.entries()) {
    if (round > 0) await rename('latest', `former${round}`)
    if (rng.below(2) === 0) await rename(`v${round}`, 'latest')
    else await writer.call('symlink', 1, { name: 'latest', target: `v${round}` })
    const opened = await open().catch((error) => {
      if (error.code !== 'ESTALE') throw error
      cached.clear()
      return open()
    })
    expect(opened, 'latest/sub/x differs from the model').toBe(node)
  }
}

/** Each mount changes its own bytes of one page, writes back the whole page, and only sometimes reads it again. */
async function mappings({ volume, mounts, rng }: Stage): Promise<void> {
  const model = Buffer.alloc(PAGE_BYTES, 'a')
  volume.put('array', model)
  const work = async (mount: MemoryMount, side: number): Promise<void> => {
    const file = await mount.open('array')
    let page = await file.read(0, PAGE_BYTES)
    for (let round = 0; round < 2 * ROUNDS_COUNT; round++) {
      const [at, letter] = [2 * rng.below(4) + side, 'abc'[rng.below(3)]!]
      for (const bytes of [page, model]) bytes.write(letter, at)
      await file.call('write', { offset: 0, flags: 0, bytes: new Uint8Array(page), isFromMapping: true })
      if (rng.below(2) === 0) await file.call('fsync')
      if (rng.below(4) === 0) await (await mount.open('array', 1, constants.O_RDONLY)).close()
      if (rng.below(4) === 0) page = await file.read(0, PAGE_BYTES)
    }
    await file.close()
  }
  await Promise.all(mounts.map(work))
  expect(volume.texts()['array'], 'the array differs from the model').toBe(String(model))
}

/** Like SQLite, each user finds the end of the log once, and then relies on its machine's shared memory. */
async function database({ volume, mounts, rng, sleep }: Stage): Promise<void> {
  volume.put('db', '')
  const work = async (mount: MemoryMount): Promise<void> => {
    for (let round = 0; round < ROUNDS_COUNT / 2; round++) {
      const db = await mount.open('db')
      await db.call('setlk', { owner: 1n, from: 2 ** 30 + 2, until: 2 ** 30 + 512, kind: 'shared' })
      const log = await mount.open('db-wal')
      const { length } = await log.read()
      await sleep(rng.below(500))
      await log.write(length, '+').then(log.close).then(db.close)
    }
  }
  await Promise.all(mounts.map(work))
  expect(volume.texts()['db-wal'], 'the log differs from the model').toBe('+'.repeat(ROUNDS_COUNT))
}

export const SCENARIOS = { refusals, publishing, mappings, database } satisfies Record<string, Scenario>
