import { mkdirSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { ownerLoadBetween, type CpuSample } from '../../../aem/execution/lending/owner-cpu.ts'
import type { ProcessRow } from '../../../aem/execution/metering/index.ts'
import {
  BackupRepeater,
  discardFinished,
  findProtectedResults,
  measureDisk,
} from '../../../aem/service/lending/disk-limit.ts'
import { listMergedElements } from '../../../aem/execution/index.ts'
import { findOveruse } from '../../../aem/service/lending/job-lending.ts'
import { ResultEviction } from '../../../aem/data/results/result-eviction.ts'
import { temporaryDirectory } from '../execution/fixture.ts'

function row(pid: number, parentId: number, ownMs: number, childrenMs = 0): ProcessRow {
  const times = { own: { userMs: ownMs, systemMs: 0 }, ofChildren: { userMs: childrenMs, systemMs: 0 } }
  return { pid, parentId, state: 'R', groupId: pid, sessionId: pid, begun: '1', ...times }
}

function sample(atMs: number, busyMs: number, rows: readonly ProcessRow[]): CpuSample {
  return { atMs, busyMs, roost: new Map(rows.map((one) => [one.pid, one])) }
}

test.each([
  ['keeps running', [row(2, 1, 0), row(3, 2, 0), row(4, 3, 10_000)]],
  ['ends together with its parent', [row(2, 1, 0, 10_000)]],
  ['runs short programs between two samples', [row(2, 1, 0), row(3, 2, 0), row(4, 3, 9_000, 900), row(5, 4, 100)]],
])("the owner's load excludes a job that %s", (_, rows) => {
  const before = sample(0, 0, [row(2, 1, 0), row(3, 2, 0), row(4, 3, 9_000)])
  expect(ownerLoadBetween(before, sample(1_000, 1_250, rows))).toBe(0.25)
})

test.each([
  [30, false, []],
  [50, false, ['move']],
  [150, false, ['kill']],
  [150, true, ['move']],
])('spares a unit within its request when another uses %i of 100 bytes', (bytes, predatesLimit, actions) => {
  const honest = { unitId: 'honest', bytes: 70, requestedBytes: 70, predatesLimit }
  const greedy = { unitId: 'greedy', bytes, requestedBytes: 0, predatesLimit }
  expect(findOveruse([honest, greedy], 100)).toEqual(actions.map((action) => ({ unitId: 'greedy', action })))
})

test.each([
  ['the largest finished unit', 80, 0, ['large']],
  ['no small unit for one that has only just ended', 60, 0, ['large']],
  ['all that it may', 45, 0, ['large', 'small']],
  ['nothing for an image that does not fit', 200, 500, []],
])('the disk limit deletes %s', async (_, limitBytes, softwareBytes, expected) => {
  const units = new Map(Object.entries({ small: 10, recent: 20, large: 30, running: 40 }))
  const deleted: string[] = []
  const discard = async (unitId: string): Promise<boolean> => unitId !== 'recent' && deleted.push(unitId) > 0
  const use = { totalBytes: 100 + softwareBytes, units, softwareBytes, unitsBytesMax: limitBytes - softwareBytes }
  await discardFinished({ discard, isBackedUp: () => false, evict: () => 'moved', onLoss() {} }, use, {
    limitBytes,
    staying: new Set(['running']),
  })
  expect(deleted).toEqual(expected)
})

test.each([
  ['spares the only copy of results if it can', 35, 'abandoned', ['copied'], []],
  ['keeps results while they move', 25, 'moving', ['copied'], []],
  ['keeps results that no node has taken yet', 25, 'refused', ['copied'], []],
  ['deletes results that have moved', 25, 'moved', ['copied', 'sole'], []],
  ['reports deleting the only copy of results', 25, 'abandoned', ['copied', 'sole'], ['sole']],
] as const)('the disk limit %s', async (_, limitBytes, state, expected, reported) => {
  const [deleted, warnings]: [string[], string[]] = [[], []]
  const dependencies = {
    discard: async (unitId: string) => deleted.push(unitId) > 0,
    isBackedUp: (unitId: string) => unitId === 'copied',
    evict: (unitId: string) => (unitId === 'sole' ? state : 'moved'),
    onLoss: (unitId: string) => void warnings.push(unitId),
  }
  const units = new Map(Object.entries({ sole: 30, copied: 10 }))
  const use = { totalBytes: 40, units, softwareBytes: 0, unitsBytesMax: limitBytes }
  await discardFinished(dependencies, use, { limitBytes, staying: new Set() })
  expect([deleted, warnings]).toEqual([expected, reported])
})

test("the disk limit does not take an element's backup for that of the elements merged into it", async () => {
  const dataDir = temporaryDirectory()
  const [holder, other] = [1, 2].map((element) => `${'a'.repeat(26)}_${element}.1.0`)
  for (const path of [`${holder}.00000000/elements`, `${holder}.00000000/work`, `${other}.00000000/work`]) {
    mkdirSync(join(dataDir, 'units', path), { recursive: true })
    writeFileSync(join(dataDir, 'units', path, 'data'), 'data')
  }
  const [deleted, warnings]: [string[], string[]] = [[], []]
  const dependencies = {
    dataDir,
    clearCaches: async () => {},
    discard: async (unitId: string) => deleted.push(unitId) > 0,
    isBackedUp: () => true,
    evict: (unitId: string) => (unitId === holder ? ('abandoned' as const) : ('moved' as const)),
    onLoss: (unitId: string) => void warnings.push(unitId),
  }
  await discardFinished(dependencies, await measureDisk(dependencies, 0), { limitBytes: 0, staying: new Set() })
  expect([deleted, warnings]).toEqual([[other, holder], [holder]])
})

test('the disk limit protects the oldest results that fit and have no backup', async () => {
  const dataDir = temporaryDirectory()
  const unitIds = ['e', 'd', 'c', 'b', 'a'].map((letter) => `${letter.repeat(26)}.1.0`)
  const [running, copied, old, , small] = unitIds
  for (const [index, kibibytes] of [100, 100, 600, 500, 100].entries()) {
    const path = join(dataDir, 'units', `${unitIds[index]}.00000000`)
    mkdirSync(path, { recursive: true })
    writeFileSync(join(path, 'data'), Buffer.alloc(kibibytes * 1_024, 'x'))
    utimesSync(path, index, index)
  }
  const dependencies = {
    dataDir,
    clearCaches: async () => {},
    discard: async () => true,
    isBackedUp: (unitId: string) => unitId === copied,
    hasResults: (unitId: string) => unitId !== running,
  }
  const use = await measureDisk(dependencies, 2 ** 20)
  expect([...findProtectedResults(use, 2 ** 20, dependencies).keys()]).toEqual([old, small])
})

test("moves a unit instead of killing it if it lacks only the space of other jobs' results", () => {
  const unit = { unitId: 'unit', bytes: 100, requestedBytes: 0, predatesLimit: false, isCrowdedOut: true }
  expect(findOveruse([unit], 80)).toEqual([{ unitId: 'unit', action: 'move' }])
})

test('results without a known backup are sent again, oldest first and at most once an hour', async () => {
  const sent: string[] = []
  const repeater = new BackupRepeater({ backUpAgain: async (unitId) => void sent.push(unitId) })
  const results = new Map(['a', 'b', 'c'].map((unitId) => [unitId as never, 30]))
  const release = (bytes: number, nowMs: number) => repeater.release(results, bytes, nowMs).then(() => sent.splice(0))
  expect(await release(0, 0)).toEqual([])
  expect(await release(40, 0)).toEqual(['a', 'b'])
  expect(await release(40, 1_000)).toEqual(['c'])
  expect(await release(10, 3_600_000)).toEqual(['a'])
})

test('the elements that are merged into a directory are listed, so that they move with it', () => {
  const path = temporaryDirectory()
  const [holder, merged, spent] = [1, 2, 3].map((element) => `${'a'.repeat(26)}_${element}.1.0`)
  for (const name of [merged!, 'blank', `${spent}.spent`]) mkdirSync(join(path, 'elements', name), { recursive: true })
  expect(listMergedElements(holder!, path)).toEqual([merged])
})

test('results are given up only after a day of refusals, and an old confirmation is repeated', async () => {
  const HOUR_MS = 3_600_000
  let [nowMs, isTaken] = [0, false]
  const eviction = new ResultEviction({
    handOver: () => (isTaken ? Promise.resolve() : Promise.reject(new Error('full'))),
    onMoved() {},
    nowMs: () => nowMs,
    log: { warn() {} },
  })
  const statesAt = async (hours: number): Promise<string[]> => {
    nowMs = hours * HOUR_MS
    const before = eviction.request('unit')
    await nextTurn()
    return [before, eviction.request('unit')]
  }
  expect(await statesAt(0)).toEqual(['moving', 'refused'])
  expect(await statesAt(23)).toEqual(['refused', 'refused'])
  expect(eviction.refusedCount).toBe(1)
  expect(await statesAt(24)).toEqual(['refused', 'abandoned'])
  eviction.retain(new Set())
  expect(await statesAt(25)).toEqual(['moving', 'refused'])
  isTaken = true
  expect(await statesAt(50)).toEqual(['refused', 'moved'])
  isTaken = false
  expect(await statesAt(51)).toEqual(['moving', 'refused'])
})
