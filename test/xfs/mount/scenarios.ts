import { constants } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { expect, vi } from 'vitest'
import { RoostError, type Rng } from '../../../overlay/index.ts'
import { RecoveredFile } from '../../../xfs/mount/journal/index.ts'
import type { MemoryMount, MemoryVolume } from './memory-mount.ts'
import { NameCache } from './name-cache.ts'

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
/** Longer than a mount trusts its own cached names. */
const TURN_MS = 25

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
    const code = (['GROUP_UNREACHABLE', 'DENIED', 'ENOSPC', 'CREDENTIAL_REVOKED'] as const)[rng.below(5)]
    volume.uploadError = code && new RoostError(code, 'refused')
    const passing = sleep(rng.below(2_000)).then(() => (volume.uploadError = undefined))
    const [outcome] = await Promise.allSettled([append(`${round}b`).finally(file.close), passing])
    if (!code || code === 'GROUP_UNREACHABLE') expect(outcome.status).toBe('fulfilled')
  }
  const found = `${volume.texts()['log']}${kept}`.split(';').filter(Boolean)
  expect(found.sort(), 'the log differs from the model').toEqual(accepted.sort())
}

/** One mount replaces a directory or a link, and the other's next `open` sees it through a cache of names. */
async function publishing({ mounts: [writer, reader], rng }: Stage): Promise<void> {
  const kernel = new NameCache(reader)
  const open = async (): Promise<number> => {
    const node = await kernel.walk('latest/sub/x')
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
    const opened = await kernel.run(open)
    expect(opened, 'latest/sub/x differs from the model').toBe(node)
  }
}

/** One mount gives a file's name to another, and what the other mount then does by that name spares the old file. */
async function rotation({ volume, mounts: [writer, user], rng, sleep }: Stage): Promise<void> {
  const kernel = new NameCache(user)
  const { tree } = volume.fixture.catalog
  const create = async (name: string, at: number): Promise<number> => {
    const file = await writer.open(name, at)
    await file.write(0, 'text').then(file.close)
    await file.call('setxattr', { name: 'user.old', value: Buffer.from('x'), flags: 0 })
    return file.node
  }
  const calls: Record<string, (node: number, name: string) => Promise<unknown>> = {
    async open(node) {
      const reply = await user.call('open', node, { flags: constants.O_WRONLY | constants.O_TRUNC })
      for (const end of ['flush', 'release'] as const) await user.call(end, node, { handle: reply.readUInt32LE() })
    },
    truncate: (node) => user.call('setattr', node, { sizeBytes: 0, metadata: {} }),
    chmod: (node) => user.call('setattr', node, { metadata: { mode: 0o600 } }),
    setxattr: (node) => user.call('setxattr', node, { name: 'user.new', value: Buffer.from('x'), flags: 0 }),
    removexattr: (node) => user.call('removexattr', node, { name: 'user.old' }),
    link: (fromNode, name) => kernel.walk(name).then(() => user.call('link', 1, { fromNode, name })),
  }
  user.pid = THREAD
  for (let round = 0; round < 4 * ROUNDS_COUNT; round++) {
    const directory = `d${round}`
    const [at, path] = [await writer.mkdir(directory), `${directory}/f`]
    const rename = (node: number, name: string, toName: string) =>
      writer.call('rename', node, { name, toNode: node, toName, flags: 0 })
    const old = await create('f', at)
    const way = (['rename', 'link first', 'link later', 'directory'] as const)[rng.below(4)]
    const link = () => writer.call('link', at, { fromNode: old, name: 'backup' }).then(() => sleep(TURN_MS))
    if (way === 'link first') await link()
    await writer.call('symlink', 1, { name: `soft${round}`, target: path })
    await kernel.walk(path)
    const held = rng.below(6) === 0 ? await user.open('f', at) : undefined
    if (way === 'link later') await link()
    if (way?.startsWith('link')) await kernel.walk(`${directory}/backup`)
    if (way === 'directory') await rename(1, directory, `${directory}.1`)
    else await (way === 'rename' ? rename(at, 'f', 'f.1') : writer.call('unlink', at, { name: 'f' }))
    const fresh = await create('f', way === 'directory' ? await writer.mkdir(directory) : at)
    await sleep(TURN_MS)
    const [name, call] = Object.entries(calls)[rng.below(Object.keys(calls).length)]!
    const before = [old, fresh].map((node) => tree.inode(node))
    const used = rng.below(2) === 0 ? path : `soft${round}`
    if (held) await held.call('setattr', { metadata: { mode: 0o600 } }).finally(held.close)
    else await kernel.run(async () => call(await kernel.walk(used), `link${round}`))
    const changed = [old, fresh].filter((node, index) => !isDeepStrictEqual(tree.inode(node), before[index]))
    expect(changed, `${held ? 'fchmod' : name} after "${way}" differs from the model`).toEqual([held ? old : fresh])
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

export const SCENARIOS = { refusals, publishing, rotation, mappings, database } satisfies Record<string, Scenario>
