import { constants } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, test, vi } from 'vitest'
import { asRoostError, RoostError, seededRng, type Rng } from '../../../overlay/index.ts'
import { DatabaseGuards } from '../../../xfs/mount/files/database-guards.ts'
import { MappedPages } from '../../../xfs/mount/files/mapped-pages.ts'
import { UnsavedData } from '../../../xfs/mount/files/unsaved-data.ts'
import { PathChecks } from '../../../xfs/mount/session/path-checks.ts'
import { Session } from '../../../xfs/mount/session/index.ts'
import { Journal } from '../../../xfs/mount/journal/index.ts'
import { DELEGATION_MS } from '../../../xfs/protocol/index.ts'
import { seedsFrom } from '../../support/seed.ts'
import { OWNER } from '../protocol/catalog/catalog-fixture.ts'
import { MemoryVolume, type MemoryMount, type Network } from './memory-mount.ts'
import { SCENARIOS, type Scenario } from './scenarios.ts'
import { searchSeeds } from '../../support/planted-bugs.ts'

/**
 * Programs on two mounts take turns, and each must see all that the other has closed. Saves, renewals and recalls run
 * meanwhile, in virtual time and on a network that delays, loses and repeats messages.
 */

vi.mock('node:timers/promises', async (original) => ({
  ...(await original<object>()),
  setTimeout: (ms: number) => new Promise((resolve) => setTimeout(resolve, ms)),
}))

const STEPS_COUNT = 80
const NAMES = ['a', 'b', 'c']
/** Longer than a mount trusts its cached names. */
const TURN_MS = 25
const CLOCK_MS = 500
/** The offset of the mode in the reply to `getattr`. */
const MODE_AT = 76

interface Directory {
  readonly node: number
  readonly files: Map<string, { readonly text: string; readonly mode: number }>
}

function networkOf({ fixture }: MemoryVolume, rng: Rng, isLost: () => boolean): Network {
  const travel = async (): Promise<void> => {
    await sleep(rng.below(rng.below(10) === 0 ? 300 : 10))
    if (isLost()) throw new RoostError('CONNECTION_LOST', 'the message was lost')
  }
  return async (deliver) => {
    await travel()
    if (rng.below(10) === 0)
      sleep(rng.below(500))
        .then(deliver)
        .catch(() => {})
    try {
      return deliver()
    } catch (thrown) {
      // The daemon's part; the mount then retries.
      if (asRoostError(thrown).code === 'DIRECTORY_BUSY') fixture.execute({ type: 'recall' })
      throw thrown
    } finally {
      await travel()
    }
  }
}

async function check(mount: MemoryMount, { node, files }: Directory, name: string): Promise<void> {
  const exists = (await mount.call('lookup', node, { name })).readUInt32LE() !== 0
  const file = exists ? await mount.open(name, node, constants.O_RDONLY) : undefined
  const seen = file && {
    text: String(await file.read()),
    mode: (await file.call('getattr')).readUInt32LE(MODE_AT) & 0o777,
  }
  await file?.close()
  expect(seen, `${node}/${name} differs from the model`).toEqual(files.get(name))
}

async function run(volume: MemoryVolume, rng: Rng): Promise<void> {
  const cutUntilMs = [0, 0]
  const mounts: MemoryMount[] = []
  for (const at of [0, 1]) {
    const isLost = (): boolean => at < mounts.length && (performance.now() < cutUntilMs[at]! || rng.below(20) === 0)
    mounts.push(await volume.mount(OWNER, networkOf(volume, rng, isLost)))
  }
  const directories: Directory[] = [{ node: 1, files: new Map() }]
  const pick = <Item>(items: readonly Item[]): Item => items[rng.below(items.length)]!
  for (let [step, turn] = [0, 0]; step < STEPS_COUNT; step++) {
    const [mount, directory, name] = [mounts[turn]!, pick(directories.slice(-2)), pick(NAMES)]
    const { node, files } = directory
    const before = files.get(name)
    await check(mount, directory, name)
    const kind = pick(['append', 'append', 'append', 'chmod', 'rename', 'unlink', 'mkdir', 'pause', 'switch'] as const)
    if (kind === 'append' || kind === 'chmod') {
      const { text = '', mode = 0o644 } = before ?? {}
      const after = kind === 'append' ? { text: `${text}${step};`, mode } : { text, mode: 0o600 + rng.below(64) }
      const file = await mount.open(name, node)
      if (kind === 'append') await file.write(text.length, `${step};`, constants.O_APPEND)
      await file.close()
      if (kind === 'chmod') await file.call('setattr', { metadata: { mode: after.mode } })
      files.set(name, after)
    } else if (kind === 'rename' && before) {
      const [to, toName] = [pick(directories.slice(-2)), pick(NAMES.filter((other) => other !== name))]
      await check(mount, to, toName)
      await mount.call('rename', node, { name, toNode: to.node, toName, flags: 0 })
      files.delete(name)
      to.files.set(toName, before)
    } else if (kind === 'unlink' && files.delete(name)) await mount.call('unlink', node, { name })
    else if (kind === 'mkdir') {
      const reply = await mount.call('mkdir', node, { name: `d${step}`, mode: 0o755 })
      directories.push({ node: reply.readUInt32LE(), files: new Map() })
    } else if (kind === 'pause') await sleep(rng.below(1_500))
    else if (kind === 'switch') {
      if (rng.below(5) === 0) {
        // Its lease expires while it is cut off. Only what it has synced is promised to others.
        await mount.call('fsyncdir', node)
        cutUntilMs[turn] = performance.now() + 1.5 * DELEGATION_MS
      }
      turn = 1 - turn
      await sleep(TURN_MS)
    }
  }
  const reader = await volume.mount(
    OWNER,
    networkOf(volume, rng, () => false),
  )
  for (const directory of directories.reverse()) for (const name of NAMES) await check(reader, directory, name)
  for (const { fileSystem } of mounts) expect(await fileSystem.sync()).toMatchObject({ lostCount: 0 })
}

async function simulate(seed: number, plant?: (volume: MemoryVolume) => unknown, play = run): Promise<void> {
  const [volume, rng] = [new MemoryVolume(), seededRng(seed)]
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date', 'performance'] })
  vi.spyOn(Math, 'random').mockImplementation(() => rng.real())
  // Waiting for a real disk would make the order of events differ between runs.
  const ignore = async (): Promise<void> => {}
  const journal = { sizeBytes: 0, append() {}, trim() {}, sync: ignore, noteSending: ignore, noteOutcomes: ignore }
  vi.spyOn(Journal, 'create').mockResolvedValue({ ...journal, close: ignore, remove: ignore } as unknown as Journal)
  plant?.(volume)
  setInterval(() => volume.fixture.advance(CLOCK_MS), CLOCK_MS)
  // Programs use only what exists in the model.
  const running = play(volume, rng).catch((cause) => {
    throw cause.code === 'ESTALE' ? new Error(`the volume differs from the model: ${cause.message}`, { cause }) : cause
  })
  const progress = { isDone: false }
  void Promise.allSettled([running]).then(() => (progress.isDone = true))
  while (!progress.isDone) await vi.advanceTimersByTimeAsync(CLOCK_MS)
  vi.useRealTimers()
  return running
}

afterEach(() => void vi.restoreAllMocks())

test.each(seedsFrom(1, 8, 200))('two mounts match the model with seed %i', (seed) => simulate(seed))

test.each<[string, RegExp, (volume: MemoryVolume) => unknown]>([
  [
    'a recall does not wait for the holder',
    /differs from the model/,
    ({ fixture }) => {
      const { delegations } = fixture.catalog.rows.mounts
      const set = delegations.set.bind(delegations)
      delegations.set = (mount, held) => set(mount, held.isRecalled ? { ...held, untilMs: 0 } : held)
    },
  ],
  [
    'a writer does not wait for read leases',
    /differs from the model/,
    ({ fixture }) => vi.spyOn(fixture.catalog, 'hold').mockReturnValue(undefined),
  ],
  [
    'a repeated batch is applied again',
    /differs from the model|EEXIST|ENOENT|ESTALE|no longer exists/,
    ({ fixture }) => vi.spyOn(fixture.catalog.rows.mounts.sessions, 'get').mockReturnValue(undefined),
  ],
])('detects the planted bug: %s', async (_name, violation, plant) => {
  await expect(searchSeeds((seed) => simulate(seed, plant), { last: 30 })).rejects.toThrow(violation)
})

function simulateScenario(scenario: Scenario, seed: number, plant?: () => unknown): Promise<void> {
  return simulate(seed, plant, async (volume, rng) => {
    let isMounted = false
    const network = networkOf(volume, rng, () => isMounted && rng.below(20) === 0)
    const mounts = [await volume.mount(OWNER, network), await volume.mount(OWNER, network)] as const
    isMounted = true
    await scenario({ volume, mounts, rng, sleep })
  })
}

test.each(
  Object.entries(SCENARIOS).flatMap(([name, play]) => seedsFrom(1, 2, 100).map((seed) => [name, seed, play] as const)),
)('two mounts lose nothing in the scenario "%s" with seed %i', (_name, seed, play) => simulateScenario(play, seed))

test.each<[string, keyof typeof SCENARIOS, () => unknown]>([
  [
    'refused writes are dropped',
    'refusals',
    () => vi.spyOn(UnsavedData.prototype, 'writes').mockReturnValue([] as never),
  ],
  [
    'cached paths are trusted',
    'publishing',
    () => vi.spyOn(PathChecks.prototype, 'routeTo').mockReturnValue(undefined),
  ],
  ['changes trust cached names', 'rotation', () => vi.spyOn(Session.prototype, 'verifyName').mockResolvedValue(true)],
  [
    'mapped pages are saved whole',
    'mappings',
    () => vi.spyOn(MappedPages.prototype, 'merge').mockResolvedValue(undefined),
  ],
  [
    'two mounts share a WAL',
    'database',
    () => vi.spyOn(DatabaseGuards.prototype, 'enter').mockResolvedValue(undefined),
  ],
])('detects the planted bug: %s', async (_name, scenario, plant) => {
  const search = searchSeeds((seed) => simulateScenario(SCENARIOS[scenario], seed, plant), { last: 30 })
  await expect(search).rejects.toThrow(/differs from the model/)
})
