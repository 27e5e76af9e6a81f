import { mkdirSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import fc from 'fast-check'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { decide, decideAsOne, type Origin } from '../../../../aem/data/merge/index.ts'
import { CLOCK_TICK_MS } from '../../../../aem/execution/results/index.ts'
import { SLOW } from '../../../support/long-test.ts'
import { sandboxes } from '../../execution/tasks/sandboxes.ts'
import { treeOf } from '../results/tree.ts'
import { Project, type Job } from './project.ts'

afterEach(() => vi.restoreAllMocks())

const ORIGINS: Origin[] = ['user', 'superseded', 'newer', 'unseen', 'parallel', 'sibling']
const version = fc.constantFrom(undefined, 'a', 'b', 'c')
const state = fc.record({
  base: version,
  ours: version,
  theirs: version,
  origin: fc.constantFrom(...ORIGINS),
  hasCopy: fc.boolean(),
})

describe('the rules', () => {
  test('discard only contents that the job got, or that its results supersede', () => {
    fc.assert(
      fc.property(state, (path) => {
        const mayGo = path.ours === undefined || path.ours === path.base || path.origin === 'superseded'
        if (decide(path) === 'take') expect(mayGo).toBe(true)
        if (decideAsOne([path]) === 'take') expect(mayGo || path.origin === 'unseen').toBe(true)
      }),
      { numRuns: 2_000 },
    )
  })

  test('drop a change of the job only in favour of something newer', () => {
    fc.assert(
      fc.property(state, (path) => {
        const isChange = path.theirs !== path.base && path.theirs !== path.ours
        if (isChange && decide(path) === 'keep') expect(['newer', 'sibling']).toContain(path.origin)
      }),
      { numRuns: 2_000 },
    )
  })
})

/** New contents by path. Undefined deletes the file. All contents have one size, so that sizes tell nothing. */
type Changes = Readonly<Record<string, string | undefined>>

const NAMES = ['a', 'b', 'c', 'out/a', 'out/b', 'out/deep/a']
const changesOf = (names: readonly string[], texts: readonly string[]): fc.Arbitrary<Changes> =>
  fc.dictionary(fc.constantFrom(...names), fc.constantFrom(undefined, ...texts), { maxKeys: 4 })
const [start, mine, theirs] = [
  changesOf(NAMES, ['0']),
  changesOf(NAMES, ['0', 'u', '1']),
  changesOf(NAMES, ['0', '1', '2']),
]
const RUNS = { numRuns: 40 }

function change(root: string, changes: Changes): void {
  for (const [name, text] of Object.entries(changes)) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    if (text === undefined) rmSync(join(root, name), { force: true })
    else writeFileSync(join(root, name), text)
  }
}

function projectWith(files: Changes): Project {
  const project = new Project()
  change(project.folder, { ...files, keep: '' })
  return project
}

async function run(project: Project, changes: Changes, after: readonly Job[] = []): Promise<Job> {
  const job = await project.submit({ after })
  change(job.sandbox, changes)
  return job
}

describe('a merge on disk', SLOW, () => {
  test('loses no edit, and changes nothing if it is repeated', async () => {
    await fc.assert(
      fc.asyncProperty(start, mine, theirs, async (files, edits, results) => {
        const project = projectWith(files)
        const job = await run(project, results)
        change(project.folder, edits)
        const error = await project.fetch(job)
        const merged = treeOf(project.folder)
        for (const [name, text] of Object.entries(edits))
          if (text && text !== files[name]) expect(merged[name]).toBe(text)
        for (const [name, text] of Object.entries(results))
          if (text && text !== files[name])
            expect([merged[name], error && merged[`${name}.roost-0aaaaaaaaa`]]).toContain(text)
        await project.fetch(job)
        expect(treeOf(project.folder)).toEqual(merged)
      }),
      RUNS,
    )
  })

  test('gives one tree for disjoint jobs, in whichever order they are fetched', async () => {
    const [left, right] = [changesOf(['a', 'out/a', 'out/deep/a'], ['1']), changesOf(['b', 'c', 'out/b'], ['2'])]
    await fc.assert(
      fc.asyncProperty(start, left, right, async (files, one, other) => {
        const trees = []
        for (const order of [
          [0, 1],
          [1, 0],
        ]) {
          const project = projectWith(files)
          const jobs = [await run(project, one), await run(project, other)]
          for (const at of order) await project.fetch(jobs[at]!)
          trees.push(treeOf(project.folder))
        }
        expect(trees[0]).toEqual(trees[1])
      }),
      RUNS,
    )
  })

  test('gives a later job the tree that a fetch gives the user, whenever that happened', async () => {
    const moment = fc.constantFrom('never', 'midway', 'before the edits', 'after the edits')
    await fc.assert(
      fc.asyncProperty(
        start,
        theirs,
        theirs,
        changesOf(NAMES, ['u']),
        moment,
        async (files, first, second, edits, fetched) => {
          const project = projectWith(files)
          const job = await run(project, first)
          if (fetched === 'midway') await project.fetch(Object.assign(job, { hasEnded: false }))
          change(Object.assign(job, { hasEnded: true }).sandbox, second)
          const errors = [fetched === 'before the edits' && (await project.fetch(job))]
          change(project.folder, edits)
          errors.push(fetched === 'after the edits' && (await project.fetch(job)))
          const next = await project.submit({ after: [job] })
          errors.push(['never', 'midway'].includes(fetched) && (await project.fetch(job)))
          // The worker may delete a file that has no copy, since the user still has it.
          fc.pre(errors.every((error) => !error))
          expect(treeOf(next.sandbox)).toEqual(treeOf(project.folder))
        },
      ),
      { numRuns: 100 },
    )
  })

  test('decides the same whatever the clock and the file times say', async () => {
    const times = fc.infiniteStream(fc.integer({ min: 1e9, max: 2e9 }))
    const isFetched = fc.tuple(fc.boolean(), fc.boolean())
    await fc.assert(
      fc.asyncProperty(
        start,
        mine,
        theirs,
        theirs,
        isFetched,
        times,
        async (files, edits, first, second, [looks, fetches], seconds) => {
          const play = async (disturb: (...roots: string[]) => void) => {
            const project = projectWith(files)
            const errors = []
            disturb(project.folder)
            const [one, other] = [await run(project, first), await run(project, second)]
            disturb(project.folder)
            if (looks) errors.push(await project.fetch(Object.assign(one, { hasEnded: false })))
            one.hasEnded = true
            if (fetches) errors.push(await project.fetch(one))
            change(project.folder, edits)
            disturb(project.folder)
            const next = await run(project, second, [one])
            const seen = treeOf(next.sandbox)
            for (const job of [other, next]) {
              disturb(project.folder)
              errors.push(await project.fetch(job))
            }
            return { errors, seen, tree: treeOf(project.folder) }
          }
          const calm = await play(() => {})
          const disturbed = await play((root) => {
            for (const name of readdirSync(root, { recursive: true, encoding: 'utf8' }))
              utimesSync(join(root, name), 0, seconds.next().value!)
            vi.spyOn(Date, 'now').mockReturnValue(seconds.next().value! * 1_000)
          }).finally(() => vi.restoreAllMocks())
          expect(disturbed).toEqual(calm)
        },
      ),
      RUNS,
    )
  })
})

describe("the merge between a job's nodes", SLOW, () => {
  const files = fc.dictionary(fc.constantFrom(...NAMES), fc.constant('0'))
  /** What each node does in a step. A longer text that starts like the file is an append. */
  const steps = fc.array(fc.tuple(changesOf(NAMES, ['0', 'f', '0f', '0s']), changesOf(NAMES, ['0', 'o', '0o', '0s'])), {
    maxLength: 3,
  })

  async function play(initial: Record<string, string>, work: [Changes, Changes][], disturb = (_root: string) => {}) {
    const { first, other, sync } = await sandboxes(initial)
    const outcomes = []
    for (const [ours, theirs] of work) {
      const before = treeOf(first)
      await pause(CLOCK_TICK_MS)
      change(first, ours)
      change(other, theirs)
      for (const root of [first, other]) disturb(root)
      const warnings = (await sync().pull()).sort()
      const after = treeOf(first)
      expect([await sync().pull(), treeOf(first)]).toEqual([[], after])
      await sync().push()
      expect(treeOf(other)).toEqual(after)
      outcomes.push({ before, after, warnings })
    }
    return outcomes
  }

  test('loses nothing that either node wrote, and ends with one tree', async () => {
    await fc.assert(
      fc.asyncProperty(files, steps, async (initial, work) => {
        for (const [at, { before, after }] of (await play(initial, work)).entries())
          for (const [name, text] of work[at]!.flatMap((changes) => Object.entries(changes))) {
            const [base, kept] = [before[name], after[name]]
            if (text === undefined || text === base) continue
            const isJoined = base !== undefined && text.startsWith(base) && kept?.startsWith(base)
            if (isJoined && after[`${name}.node-1`] !== text) expect(kept).toContain(text.slice(base.length))
            else expect([kept, after[`${name}.node-1`]]).toContain(text)
          }
      }),
      RUNS,
    )
  })

  test('decides the same whatever the file times say', async () => {
    const times = fc.infiniteStream(fc.constantFrom(1, 1, 2, 2e9))
    await fc.assert(
      fc.asyncProperty(files, steps, times, async (initial, work, seconds) => {
        const disturbed = await play(initial, work, (root) => {
          for (const name of Object.keys(treeOf(root))) utimesSync(join(root, name), 0, seconds.next().value!)
        })
        expect(disturbed).toEqual(await play(initial, work))
      }),
      RUNS,
    )
  })
})
