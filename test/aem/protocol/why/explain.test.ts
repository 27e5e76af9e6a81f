import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { readDescription } from '../../../../aem/protocol/index.ts'
import type { CapacityReport } from '../../../../aem/protocol/why/capacity-report.ts'
import { explain, type Explained } from '../../../../aem/protocol/why/explain.ts'
import type { NodeFacts } from '../../../../aem/protocol/why/verdict.ts'
import { evaluate, isTrue, parseExpression, scopeOf, seededRng, type Attributes } from '../../../../overlay/index.ts'

const WALL_MS = 1_700_000_000_000
const GIB = 2 ** 30
const runtime = { wallMs: WALL_MS, rng: seededRng(1) }

let made = 0
function node(attributes: Attributes, more: Partial<NodeFacts> = {}): NodeFacts {
  const id = `node-${made++}`
  return {
    id,
    name: id,
    state: 'alive',
    hasAnswered: true,
    attributes: { FreeCores: 4, Cores: 4, ...attributes },
    ...more,
  }
}

function why(job: Record<string, unknown>, nodes: readonly NodeFacts[], isComplete = true): Explained {
  const coverage = { nodesCount: nodes.length, isWhole: isComplete }
  return explain(readDescription({ run: 'true', ...job }), nodes, { coverage, runtime })
}

const capacityOf = (free: number, allocations: CapacityReport['promises'], cores = 8): CapacityReport => ({
  capacity: { cores, memoryBytes: 16 * GIB },
  free: { cores: free, memoryBytes: 16 * GIB },
  promises: allocations,
})

describe('the verdict for one node', () => {
  test('reports a reservation that is active or starts before the job would end', () => {
    const owner = '12D3KooWJ2sZ9LSRm3Hnkuser11111111111111111111111111'
    const span = { fromMs: WALL_MS + 3_600_000, untilMs: WALL_MS + 7_200_000 }
    const report = { ...capacityOf(8, []), reserved: [{ cores: 7, memoryBytes: 0, owner, ...span }] }
    const queued = { aheadCount: 0 }
    const later = why({ cores: 2 }, [node({ Cores: 8 }, { report, queued })]).nodes[0]
    expect(later).toMatchObject({
      kind: 'reserved',
      reason:
        '7 cores reserved from 2023-11-14 23:13:20 UTC until 2023-11-15 00:13:20 UTC for 12D3KooWJ2sZ9L, and the unit has no time limit',
    })
    const on = { ...report, reserved: [{ ...report.reserved[0]!, fromMs: WALL_MS }] }
    const now = why({ cores: 2 }, [node({ Cores: 8, FreeCores: 1 }, { report: on })])
    expect(now.headline).toContain('1 has 7 cores reserved until 2023-11-15 00:13:20 UTC for 12D3KooWJ2sZ9L')
    const short = why({ cores: 2, limits: { time: '10m' } }, [node({ Cores: 8 }, { report, queued })])
    expect(short.nodes[0]!.kind).toBe('busy')
  })

  test.each<[string, Record<string, unknown>, NodeFacts, string, string]>([
    ['the actual value', { where: 'Cores >= 64' }, node({ Cores: 8 }), 'condition', 'Cores >= 64: found 8'],
    [
      'sizes in human-readable units',
      { where: 'Memory >= 512GiB' },
      node({ Memory: 64 * GIB }),
      'condition',
      'Memory >= 512GiB: found 64GiB',
    ],
    [
      'a missing attribute',
      { where: 'gpu.driver >= 550' },
      node({}),
      'condition',
      'gpu.driver >= 550: gpu.driver is not set',
    ],
    [
      'the value of a dotted label',
      { where: 'gpu.driver >= 550' },
      node({ 'gpu.driver': 470 }),
      'condition',
      'gpu.driver >= 550: found 470',
    ],
    [
      'a comparison with the constant first',
      { where: '64 <= Cores' },
      node({ Cores: 8 }),
      'condition',
      'Cores >= 64: found 8',
    ],
    [
      'every attribute that a condition reads',
      { where: 'Cores >= 64 || Gpus > 0' },
      node({ Cores: 8, Gpus: 0 }),
      'condition',
      'Cores >= 64 || Gpus > 0: found Cores 8, found Gpus 0',
    ],
    [
      'the members of a set',
      { where: 'member("python", Software)' },
      node({ Software: ['bash', 'gcc/13'] }),
      'condition',
      'member("python", Software): found { "bash", "gcc/13" }',
    ],
    ['missing isolation support', { isolate: true }, node({}), 'condition', 'isolate: Isolation is not set'],
    [
      'the available images',
      { container: 'debian-12' },
      node({ Containers: true, Images: ['alpine'] }),
      'condition',
      'container: debian-12: found { "alpine" }',
    ],
    [
      'missing container support',
      { container: 'a.tar', stage: { in: ['a.tar'] } },
      node({}),
      'condition',
      'container: a.tar: Containers is not set',
    ],
    ['a node too small for the unit', { cores: 64 }, node({ Cores: 8 }), 'condition', 'cores: 64: found 8'],
    ['too few free cores', { cores: 3 }, node({ FreeCores: 1 }), 'busy', '3 cores requested, 1 free'],
    [
      'too little free memory',
      { memory: '2GiB' },
      node({ FreeMemory: GIB }),
      'busy',
      '2GiB of memory requested, 1GiB free',
    ],
    [
      'the queue position and expected start',
      { cores: 3 },
      node({ FreeCores: 3 }, { queued: { aheadCount: 2, startInMs: 720_000 } }),
      'busy',
      '2 units ahead in its queue; starts in about 12 min',
    ],
    [
      'that it is next in the queue if the start time is unknown',
      { cores: 3 },
      node({ FreeCores: 1 }, { queued: { aheadCount: 0 } }),
      'busy',
      'next in its queue',
    ],
    [
      "the batch system's estimate if the node has none",
      { cores: 3 },
      node({ FreeCores: 0, WaitTime: 600 }),
      'busy',
      '3 cores requested, 0 free; a core is expected to be free in 10 min',
    ],
    ['a draining node', {}, node({ Production: false }), 'draining', 'draining: not accepting new jobs'],
    ['the drain reason', {}, node({ Production: false, Maintenance: 'new disks' }), 'draining', 'draining: new disks'],
    [
      'maintenance that would interrupt the unit',
      { limits: { time: '4h' } },
      node({ FreeTime: 10_800 }),
      'draining',
      'maintenance starts in 3 h, and the unit may take 4 h',
    ],
    [
      'no conflict with later maintenance',
      { limits: { time: '2h' } },
      node({ FreeTime: 10_800 }),
      'free',
      'matches and has free capacity',
    ],
    ['a dead node', {}, node({}, { state: 'dead', hasAnswered: false }), 'unreachable', 'dead'],
    ['an unresponsive node', {}, node({}, { hasAnswered: false }), 'unreachable', 'not responding'],
    [
      'a blocklisted node',
      {},
      node({}, { avoided: { jobsCount: 3, leftMs: 420_000 } }),
      'avoided',
      'blocklisted for 7 min: the last 3 jobs failed within seconds',
    ],
    [
      'a rejection',
      {},
      node({}, { refusal: { reason: 'the node is shutting down', agoMs: 12_000 } }),
      'refused',
      'refused 12 s ago: the node is shutting down',
    ],
    ['an eligible node', {}, node({}), 'free', 'matches and has free capacity'],
  ])('reports %s', (_what, job, facts, kind, reason) => {
    expect(why(job, [facts]).nodes[0]).toMatchObject({ kind, reason })
  })

  test('reports when capacity will be free, if time limits determine it', () => {
    const allocations = [
      { cores: 1, memoryBytes: 0 },
      { cores: 2, memoryBytes: 0, untilMs: WALL_MS + 600_000 },
      { cores: 4, memoryBytes: 0, untilMs: WALL_MS + 60_000 },
    ]
    const facts = node({ FreeCores: 1, Cores: 8 }, { report: capacityOf(1, allocations) })
    expect(why({ cores: 5 }, [facts]).nodes[0]).toMatchObject({
      reason: '5 cores requested, 1 free; available within 60 s',
      roomAtMs: WALL_MS + 60_000,
    })
    expect(why({ cores: 6 }, [facts]).nodes[0]).toMatchObject({ roomAtMs: WALL_MS + 600_000 })
    expect(why({ cores: 8 }, [facts]).nodes[0]).not.toHaveProperty('roomAtMs')
  })

  test('is too-small if the node offers jobs fewer cores than needed', () => {
    const facts = node({ Cores: 64, FreeCores: 2 }, { report: capacityOf(2, [], 2) })
    expect(why({ cores: 4 }, [facts]).nodes[0]).toMatchObject({ kind: 'too-small' })
  })

  test('reports a failed condition even if the node is also dead', () => {
    const dead = node({ Cores: 2 }, { state: 'dead', hasAnswered: false })
    expect(why({ where: 'Cores >= 4' }, [dead]).nodes[0]).toMatchObject({
      kind: 'condition',
      reason: 'Cores >= 4: found 2',
    })
  })

  test('ignores dynamic conditions for a dead node', () => {
    for (const where of ['Load < 0.1', 'time() > 0', 'isUndefined(FreeDisk) == false'])
      expect(why({ where }, [node({}, { state: 'dead', hasAnswered: false })]).nodes[0]!.kind).toBe('unreachable')
    const live = node({ Dynamic: ['queue.length'] }, { state: 'dead', hasAnswered: false })
    expect(why({ where: 'queue.length < 3' }, [live]).nodes[0]!.kind).toBe('unreachable')
  })

  test('lists all failed conditions', () => {
    const { nodes } = why({ where: 'Cores >= 8 && Os == "LINUX" && Memory >= 1GiB' }, [node({ Cores: 2, Os: 'LINUX' })])
    expect(nodes[0]!.failed).toEqual(['Cores >= 8', 'Memory >= 1GiB'])
  })
})

describe('many nodes', () => {
  test('are grouped by reason, the most frequent first', () => {
    const nodes = [
      node({ Cores: 4 }),
      node({ Cores: 8 }),
      node({ Cores: 16 }),
      node({ Cores: 64, FreeCores: 0 }),
      node({ Cores: 64 }, { state: 'dead', hasAnswered: false }),
    ]
    const { groups } = why({ where: 'Cores >= 64' }, nodes)
    expect(groups.map(({ text, count }) => [count, text])).toEqual([
      [3, 'Cores >= 64: found 4 to 16'],
      [1, '1 core requested, 0 free'],
      [1, 'dead'],
    ])
    expect(groups[0]!.nodes).toEqual(nodes.slice(0, 3).map(({ id }) => id))
  })

  test('are summarised by their values and the number without a value', () => {
    const nodes = [node({ Os: 'LINUX' }), node({ Os: 'MACOS' }), node({})]
    expect(why({ where: 'Os == "WINNT"' }, nodes).groups[0]!.text).toBe(
      'Os == "WINNT": found "LINUX" or "MACOS", not set on 1 node',
    )
  })

  test('appear in one group even if they fail several conditions', () => {
    const nodes = [node({ Cores: 1 }), node({ Cores: 1, Gpus: 1 }), node({ Gpus: 0 })]
    const { groups, conditions } = why({ where: 'Cores >= 4 && Gpus >= 1' }, nodes)
    expect(groups.reduce((sum, { count }) => sum + count, 0)).toBe(3)
    expect(conditions).toEqual([
      { condition: 'Cores >= 4', failedCount: 2, failedAloneCount: 1 },
      { condition: 'Gpus >= 1', failedCount: 2, failedAloneCount: 1 },
    ])
  })
})

test('lists the first 64 conditions individually and combines the rest', () => {
  const halves = (from: number, to: number): string => {
    if (to - from === 1) return `Cores > ${from}`
    const middle = (from + to) >> 1
    return `(${halves(from, middle)} && ${halves(middle, to)})`
  }
  const { nodes, conditions } = why({ where: halves(0, 600) }, [node({ Cores: 10 }), node({ Cores: 100 })])
  expect(conditions).toHaveLength(65)
  expect(conditions.at(-1)!.condition).toBe('536 further conditions')
  expect(nodes[0]).toMatchObject({ reason: 'Cores > 10: found 10' })
  expect(nodes[1]).toMatchObject({ reason: '536 further conditions: found 100' })
})

describe('the headline', () => {
  const memory = (gib: number): NodeFacts => node({ Memory: gib * GIB })

  test.each<[string, Record<string, unknown>, NodeFacts[], string]>([
    [
      'gives the largest available value',
      { where: 'Memory >= 512GiB' },
      [memory(16), memory(64)],
      'no node has Memory >= 512GiB; the largest has 64GiB; without it 2 nodes would match',
    ],
    [
      'lists the values that exist',
      { where: 'Os == "WINNT"', nodes: 2 },
      [node({ Os: 'LINUX' })],
      'no node has Os == "WINNT"; found "LINUX"',
    ],
    [
      'suggests a fix for a typo',
      { where: 'Memroy >= 1GiB' },
      [memory(16)],
      'no node satisfies `Memroy >= 1073741824` or has the attribute Memroy (did you mean Memory?); without it 1 node would match',
    ],
    [
      'recognises the name of a machine',
      { where: 'lab-2' },
      [node({ Name: 'lab-2' })],
      'no node satisfies `lab - 2` (did you mean `Name == "lab-2"`?); without it 1 node would match',
    ],
    [
      'recognises one that starts like an attribute',
      { where: 'gpu-1' },
      [node({ Name: 'gpu-1' })],
      'no node satisfies `gpu - 1` (did you mean `Name == "gpu-1"`?); without it 1 node would match',
    ],
    [
      'names the single blocking condition',
      { where: 'Cores >= 4 && Gpus >= 1' },
      [node({ Cores: 8, Gpus: 0 }), node({ Cores: 8, Gpus: 0 }), node({ Cores: 2, Gpus: 1 })],
      '1 node requested, 0 nodes match; each condition is met by some node, but no node meets them all; without `Gpus >= 1` 2 nodes would match',
    ],
    [
      'counts the matching nodes if there are too few',
      { where: 'Cores >= 4', nodes: 3 },
      [node({}), node({}), node({ Cores: 2 })],
      '3 nodes requested, 2 nodes match; without `Cores >= 4` 3 nodes would match',
    ],
    [
      'counts unreachable nodes',
      { nodes: 2 },
      [node({}), node({}, { state: 'dead', hasAnswered: false })],
      '2 nodes requested, 1 node matches; 1 that may match cannot be reached',
    ],
    [
      'estimates when capacity will be free',
      { cores: 4 },
      [
        node(
          { FreeCores: 0, Cores: 4 },
          { report: capacityOf(0, [{ cores: 4, memoryBytes: 0, untilMs: WALL_MS + 720_000 }], 4) },
        ),
      ],
      '1 node requested, 1 node matches, 0 of them free: 1 is busy and resources will be free within 12 min',
    ],
    [
      'gives the shortest queue and when enough nodes will be ready',
      { nodes: 2 },
      [
        node({ FreeCores: 0 }, { queued: { aheadCount: 5, startInMs: 60_000 } }),
        node({ FreeCores: 0 }, { queued: { aheadCount: 1, startInMs: 720_000 } }),
        node({ FreeCores: 0 }, { queued: { aheadCount: 7 } }),
      ],
      '2 nodes requested, 3 nodes match, 0 of them free: 3 are busy and 1 unit is ahead of it',
    ],
    [
      'explains an unsatisfiable topology constraint',
      { nodes: 2, pack: { by: 'Site', max: 1 } },
      [node({ Site: 'oslo' }), node({ Site: 'rome' }), node({})],
      '2 nodes requested, 3 nodes match; no 2 of them have the same Site (1 in oslo, 1 in rome, 1 without one)',
    ],
    [
      'explains a topology constraint that the free nodes cannot satisfy',
      { nodes: 2, spread: { by: 'Site', min: 2 } },
      [node({ Site: 'oslo' }), node({ Site: 'oslo' }), node({ Site: 'rome', FreeCores: 0 })],
      '2 nodes requested, 2 available; no 2 of them have at least 2 different values of Site (2 in oslo)',
    ],
    [
      'reports that nothing blocks the job',
      {},
      [node({})],
      'nothing is blocking it: 1 node available, 1 node requested',
    ],
    ['reports an empty grid', {}, [], 'no known node could run it'],
  ])('%s', (_what, job, nodes, headline) => {
    expect(why(job, nodes).headline).toBe(headline)
  })

  test('of a growing job covers only the added units and the unused nodes', () => {
    const [here, busy, far] = [{ Site: 'oslo' }, { Site: 'oslo', FreeCores: 0 }, { Site: 'rome' }].map((one) =>
      node(one),
    )
    const more = (job: object, count: number, nodes: readonly NodeFacts[]): string => {
      const shortfall = { count, taken: new Set([here!.id]) }
      const coverage = { nodesCount: nodes.length, isWhole: true }
      return explain(readDescription({ run: 'true', ...job }), nodes, { coverage, runtime, shortfall }).headline
    }
    expect(more({ nodes: 4 }, 2, [here!, busy!])).toBe('2 nodes requested, 1 node matches')
    expect(more({}, 1, [here!, busy!])).toBe('1 node requested, 1 node matches, 0 of them free: 1 is busy')
    const pack = { by: 'Site', max: 1 }
    expect(more({ pack }, 1, [here!, far!])).toBe(
      '1 node requested, 1 node matches; none of them have the same Site (1 in rome)',
    )
    expect(more({}, 1, [here!])).toBe('every known node already runs one of its units')
  })

  test('mentions that only a sample of nodes was queried', () => {
    expect(why({ where: 'Cores >= 64' }, [node({}), node({})], false).headline).toContain(
      'none of the 2 sampled nodes has Cores >= 64',
    )
  })
})

test('property: a node fails a condition exactly if the whole expression is not true', () => {
  const atoms = [
    'Cores >= 4',
    'Gpus',
    'Os == "LINUX"',
    '!(Gpus > 1)',
    'isUndefined(Zone)',
    '(Cores > 2 || Gpus > 0)',
    '2',
    'Os',
  ]
  const where = fc.array(fc.constantFrom(...atoms), { minLength: 1, maxLength: 5 }).map((parts) => parts.join(' && '))
  const attributes = fc.record(
    {
      Cores: fc.integer({ min: 1, max: 8 }),
      Gpus: fc.integer({ min: 0, max: 2 }),
      Os: fc.constantFrom('LINUX', 'MACOS'),
    },
    { requiredKeys: [] },
  )
  fc.assert(
    fc.property(where, attributes, (text, machine) => {
      const facts = { ...node({}), attributes: machine as Attributes }
      const scope = scopeOf(facts.attributes)
      const isMatch = isTrue(evaluate(parseExpression(text), { my: scope, target: scope }, runtime))
      expect(why({ where: text }, [facts]).nodes[0]!.failed.length === 0).toBe(isMatch)
    }),
  )
})
