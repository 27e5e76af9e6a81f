import { afterEach, describe, expect, test, vi } from 'vitest'
import { LocalJobStore } from '../../../aem/protocol/index.ts'
import { Replicas } from '../../../overlay/replica/index.ts'
import { DynamicVotes } from '../../../overlay/replica/raft/dynamic-votes.ts'
import { Simulation } from '../../../sim/engine/index.ts'
import type { MachineBugs } from '../../../sim/jobs/index.ts'
import type { Absence, Calendar } from '../../../sim/scenario/lab/calendar.ts'
import { LabRun } from '../../../sim/scenario/lab/lab-run.ts'
import { simulate } from '../../../sim/simulate.ts'
import { Stores } from '../../../xfs/protocol/index.ts'
import { SLOW } from '../../support/long-test.ts'

afterEach(() => vi.restoreAllMocks())

const KINDS = { a: 'always', s: 'sometimes', u: 'unknown' } as const

/** Machine 0 stays and makes requests, and the others leave together. Each letter of `kinds` is a machine with one job. */
function night(kinds: string, absence: Partial<Absence> = {}): Calendar {
  const away: Absence = { kind: 'sleep', isClean: false, fromMs: 20_000, untilMs: 150_000, ...absence }
  return {
    durationMs: 150_000,
    machines: [...kinds].map((letter, index) => ({
      availability: { kind: KINDS[letter as 'a'], share: 0.5, isStated: true },
      cores: 1,
      absences: index === 0 ? [] : [away],
    })),
    outages: [],
    jobs: [...kinds].map(() => ({ atMs: 0, machine: 0, runMs: 40_000, nodesCount: 1, canResume: true })),
    requests: Array.from({ length: 40 }, (_, at) => ({
      atMs: 2_000 * at,
      machine: 0,
      kind: at % 10 === 9 ? 'job' : 'file',
    })),
  }
}

const play = (calendar: Calendar, options = {}) => new LabRun(new Simulation({ seed: 1 }), calendar, options).play()

test('a server loses no work and no request when its desktops shut down, unlike under the old policy', async () => {
  const calendar = night('ass', { kind: 'shutdown', isClean: true })
  const [current, old] = [await play(calendar), await play(calendar, { isOldPolicy: true })]
  expect(current).toMatchObject({ longJobs: 3, serverServedShare: 1, resumableUsefulShare: expect.closeTo(1) })
  // Two of the three jobs of 40 s repeat their first 20 s.
  expect(old['resumableUsefulShare']).toBeCloseTo(120 / 160, 1)
  expect(old['serverServedShare']).toBeLessThan(0.5)
})

test.each([1, 2, 3, 4, 5, 6])('the night of seed %i keeps all invariants, with valid messages', SLOW, async (seed) => {
  const { sections } = await simulate('lab-night', { seed, strict: true })
  expect(sections['lab']!['requests']).toBeGreaterThan(0)
})

test('a grid of two repairs its copies soon, although the leader slept through a repair round', SLOW, async () => {
  await expect(simulate('lab-night', { seed: 650_131 })).resolves.toBeDefined()
})

describe('planted bugs', SLOW, () => {
  test.each<[bug: string, invariant: string, calendar: Calendar, plant: () => MachineBugs | void]>([
    [
      'desktops vote like servers',
      'machines that sleep never block a server',
      night('ass'),
      () => {
        vi.spyOn(DynamicVotes.prototype, 'choose').mockImplementation(({ voters, standbys = [] }) => [
          ...voters.map(({ peer }) => peer),
          ...standbys,
        ])
      },
    ],
    [
      'a machine keeps its votes when it leaves',
      'clean departures never block the machine that stays',
      night('sss', { isClean: true }),
      () => void vi.spyOn(Replicas.prototype, 'handOver').mockResolvedValue([]),
    ],
    [
      'the write quorum shrinks although a second store is up',
      'a write reaches a second machine if one is up',
      night('as'),
      () => {
        let only: string | undefined
        vi.spyOn(Stores.prototype, 'mayAnswer').mockImplementation((store) => store === (only ??= store))
      },
    ],
    [
      'jobs accepted without a quorum are not stored',
      'an acknowledged job is never lost and ends',
      { ...night('uuu'), requests: [{ atMs: 149_000, machine: 0, kind: 'job' }] },
      () => {
        const { openInterim } = LocalJobStore.prototype
        vi.spyOn(LocalJobStore.prototype, 'openInterim').mockImplementation(function (this: LocalJobStore) {
          return { ...openInterim.call(this), append: async () => {}, list: async () => [] }
        })
      },
    ],
    ['waking up thaws a unit', 'attempts of a job never overlap', night('as'), () => ({ thawsOnWaking: true })],
    [
      "a moved job's files are not stored",
      'checkpointed work is not repeated',
      night('as', { kind: 'shutdown', isClean: true }),
      () => ({ forgetfulSavers: true }),
    ],
  ])('%s: violates "%s"', async (_, invariant, calendar, plant) => {
    await play(calendar)
    await expect(play(calendar, { bugs: plant() })).rejects.toThrow(invariant)
  })
})
