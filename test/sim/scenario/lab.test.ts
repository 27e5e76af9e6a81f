import { afterEach, describe, expect, test, vi } from 'vitest'
import { LocalJobStore } from '../../../aem/protocol/index.ts'
import { seededRng } from '../../../overlay/env/index.ts'
import { Replicas } from '../../../overlay/replica/index.ts'
import { DynamicVotes } from '../../../overlay/replica/raft/dynamic-votes.ts'
import { Simulation } from '../../../sim/engine/index.ts'
import type { MachineBugs } from '../../../sim/jobs/index.ts'
import { outlineOf } from '../../../sim/report/index.ts'
import { SCENARIOS } from '../../../sim/scenario/index.ts'
import { drawDays, type Absence, type Calendar } from '../../../sim/scenario/lab/calendar.ts'
import { nohupEndMs } from '../../../sim/scenario/lab/job-delay.ts'
import { LabRun } from '../../../sim/scenario/lab/lab-run.ts'
import { ROLES } from '../../../sim/scenario/lab/shapes.ts'
import { simulate } from '../../../sim/simulate.ts'
import { Stores } from '../../../xfs/protocol/index.ts'
import { SLOW } from '../../support/long-test.ts'

afterEach(() => vi.restoreAllMocks())

const KINDS = {
  a: { role: 'server', signs: {}, setting: 'always' },
  s: { role: 'desktop', signs: ROLES.desktop.usualSigns },
  u: { role: 'desktop', signs: {} },
} as const

/** Machine 0 stays and makes requests, and the others leave together. Each letter of `kinds` is a machine with one job. */
function night(kinds: string, absence: Partial<Absence> = {}): Calendar {
  const away: Absence = { kind: 'sleep', isClean: false, fromMs: 20_000, untilMs: 150_000, ...absence }
  return {
    durationMs: 150_000,
    speedup: 1,
    machines: [...kinds].map((letter, index) => ({
      ...KINDS[letter as 'a'],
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

describe('measures', () => {
  /** The others leave for 20 s, during which machine 0 makes 10 of its 20 requests. */
  function shortNight(kinds: string, absence: Partial<Absence> = {}): Calendar {
    const calendar = night(kinds, { fromMs: 9_000, untilMs: 29_000, ...absence })
    return { ...calendar, durationMs: 40_000, jobs: [], requests: calendar.requests.slice(0, 20) }
  }

  test('time without a quorum is not served, even if the requests outwait it', async () => {
    const calendar = shortNight('ass', { untilMs: 21_000 })
    expect(await play(calendar)).toMatchObject({ samples: 20, servedTimeShare: 1, withServerTimeShare: 1 })
    const fixed = await play(calendar, { hasFixedVotes: true })
    expect(fixed['serverServedShare']).toBe(1)
    expect(fixed['servedTimeShare']).toBeLessThanOrEqual(0.75)
    expect(fixed['withServerTimeShare']).toBeLessThanOrEqual(0.75)
  })

  test('a job fails once it has lost its machines too often', async () => {
    const { machines, ...rest } = shortNight('as')
    const absences = [0, 1, 2, 3, 4].map((count) => {
      const fromMs = 10_000 + 30_000 * count
      return { kind: 'shutdown', isClean: false, fromMs, untilMs: fromMs + 2_000 } as const
    })
    const jobs = [{ atMs: 0, machine: 0, runMs: 40_000, nodesCount: 2, canResume: false }]
    const calendar = { ...rest, durationMs: 150_000, machines: [machines[0]!, { ...machines[1]!, absences }], jobs }
    expect(await play({ ...calendar, requests: [] })).toMatchObject({ failedJobs: 1, otherUsefulShare: 0 })
  })

  test('a suspend loses the network before the votes can move', async () => {
    const { servedTimeShare } = await play(shortNight('sss', { isClean: true }))
    expect(servedTimeShare).toBeLessThanOrEqual(0.6)
  })

  test('an offline volume serves a machine without a quorum, and must keep what it acknowledged', async () => {
    const away = shortNight('sss', { kind: 'shutdown' })
    const calendar = { ...away, requests: away.requests.filter(({ kind }) => kind === 'file') }
    const { servedTimeShare } = await play(calendar, { allowsOffline: true })
    expect(servedTimeShare).toBeGreaterThan(0.8)

    const forgetful = new LabRun(new Simulation({ seed: 1 }), calendar, { allowsOffline: true })
    const { simulation, files, hosts, jobs } = forgetful.grid
    const { id } = hosts[0]!
    simulation.act(26_000, () => {
      files.crash(id)
      jobs.crash(id, { withPower: true })
      files.machines.get(id)!.branchDisk.branches.clear()
      files.restart(id)
    })
    await expect(forgetful.play()).rejects.toThrow('an acknowledged write is never lost')
  })

  test('a job that its machine holds up is late and frozen', async () => {
    const { machines, ...rest } = shortNight('a')
    const calendar = { ...rest, machines: [...machines, ...machines], jobs: night('a').jobs, requests: [] }
    expect(await play(calendar)).toMatchObject({
      steadyDelay: { max: expect.closeTo(1) },
      lateSteadyJobs: 0,
      frozenMs: 0,
    })
    const run = new LabRun(new Simulation({ seed: 1 }), calendar)
    for (const machine of run.grid.jobs.machines.values()) {
      run.grid.simulation.act(10_000, () => machine.sleep())
      run.grid.simulation.act(20_000, () => machine.wake())
    }
    expect(await run.play()).toMatchObject({
      steadyDelay: { max: expect.closeTo(1.25) },
      delays: [expect.closeTo(1.25)],
      lateSteadyJobs: 1,
      frozenMs: 10_000,
      frozenShare: expect.closeTo(0.2),
    })
  })

  test.each([
    ['sleep', false, 130],
    ['shutdown', true, 130],
    ['shutdown', false, 150],
  ] as const)('under nohup, a job that meets a %s (resumable: %s) ends at %i', (kind, canResume, endMs) => {
    const downtimes = [0, 30, 200].map((fromMs) => ({ kind, fromMs, untilMs: fromMs + (fromMs && 20) }))
    expect(nohupEndMs({ atMs: 0, machine: 0, nodesCount: 1, runMs: 100, canResume }, 10, downtimes)).toBe(endMs)
  })
})

describe('what the machines know', () => {
  test.each([1, 2, 3])('the mixed lab of seed %i states nothing, and has misleading and missing signs', (seed) => {
    const { machines } = drawDays(seededRng(seed), 'mixed', 8, 3_600_000)
    expect(machines.filter(({ setting }) => setting)).toEqual([])
    expect(machines.filter(({ role, signs }) => signs === ROLES[role].misleadingSigns)).toHaveLength(1)
    expect(machines.filter(({ signs }) => Object.keys(signs).length === 0)).toHaveLength(1)
  })

  test('a desktop that was taken for a server hands its vote to the real one after a night off', async () => {
    const absences = [
      { kind: 'shutdown', isClean: false, fromMs: 5_000, untilMs: 20_000 },
      { kind: 'shutdown', isClean: false, fromMs: 40_000, untilMs: 60_000 },
    ] as const
    const mistaken = { role: 'desktop', signs: ROLES.desktop.misleadingSigns, cores: 1, absences } as const
    const [server] = night('a').machines
    const servedAt = async (speedup: number): Promise<unknown> => {
      const requests = [{ atMs: 45_000, machine: 0, kind: 'file' } as const]
      const calendar = { durationMs: 60_000, speedup, machines: [server!, mistaken, mistaken], outages: [], jobs: [] }
      return (await play({ ...calendar, requests }))['servedTimeShare']
    }
    expect(await servedAt(1)).toBe(0)
    expect(await servedAt(3_600)).toBe(1)
  })
})

test('a shape sets the default size, and the report names its baseline and the help it gets', SLOW, async () => {
  const report = await simulate('lab', { shape: 'laptop-server', cycles: 12 })
  expect(report.nodes).toBe(2)
  expect(Object.keys(report.sections)).toEqual(['lab', 'fixedMajority', 'calendar'])
  expect(outlineOf(report, SCENARIOS.get('lab')!).notes.join(' ')).toMatch(/oracle.*4,320 times faster/)
  await expect(simulate('lab', { shape: 'office' })).rejects.toThrow('--shape: "office" is not one of mixed,')
})

test.each([1, 2, 3, 4, 5, 6])('the night of seed %i keeps all invariants, with valid messages', SLOW, async (seed) => {
  const { sections } = await simulate('lab-night', { seed, strict: true })
  expect(sections['lab']!['requests']).toBeGreaterThan(0)
})

test('a grid of two repairs its copies soon, although the leader slept through a repair round', SLOW, async () => {
  await expect(simulate('lab-night', { seed: 650_131 })).resolves.toBeDefined()
})

test.each([
  ['follows', 7_000_317],
  ['leads', 7_001_364],
])('two servers go on if a desktop that %s vanishes while it hands over its vote', SLOW, async (_, seed) => {
  await expect(simulate('lab-night', { seed })).resolves.toBeDefined()
})

describe('planted bugs', SLOW, () => {
  test.each<[bug: string, invariant: string, calendar: Calendar, plant: () => MachineBugs | void]>([
    [
      'desktops vote like servers',
      'machines that sleep never block a server',
      night('auu'),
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
      night('sss', { isClean: true, keepsNetwork: true }),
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
