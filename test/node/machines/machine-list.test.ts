import { expect, onTestFinished, test, vi } from 'vitest'
import { oneCellGrid } from '../../support/whole-grid.ts'
import { MachineList } from '../../../node/machines/index.ts'
import type { SurveyDependencies } from '../../../node/machines/survey.ts'
import type { Attributes, FindOptions, RosterView } from '../../../overlay/index.ts'

const GIB = 2 ** 30
const ATTRIBUTES: Record<string, Attributes> = {
  'lab-1': { Cores: 8, JobCores: 4, Memory: 15.6 * GIB, Site: 'lyon', fast: true },
  'lab-2': { Cores: 16, Site: 'lyon' },
  "bea's (old)": { Cores: 2, Site: 'a "b"' },
  far: { Cores: 64 },
}

/** A grid in which lab-2 is dead, `far` is outside the home cell, and only the roster knows the last three. */
function setUp() {
  const runtime = { self: 'id-lab-1', nowMs: 0, wallMs: 0 }
  const search = { count: 0, reason: 'nobody-left', end: Promise.resolve() }
  const known = Object.entries(ATTRIBUTES).map(([name, attributes]) => ({
    id: `id-${name}`,
    name,
    attributes,
    sinceMs: 0,
    state: name === 'lab-2' ? 'dead' : 'alive',
  }))
  const entries = [...Object.keys(ATTRIBUTES), 'lost', 'laptop', 'revoked'].map((name) => ({
    id: `id-${name}`,
    name,
    isClient: name === 'laptop',
    owners: new Set([name === 'far' ? undefined : 'ada']),
    invitedBy: new Set<string>(),
  }))
  const view: SurveyDependencies['roster']['view'] = {
    nodes: new Map(entries.map((entry) => [entry.id, entry])),
    members: new Map([['ada', { name: 'Ada' }]]) as RosterView['members'],
    standingOf: (_, id) => (id === 'id-revoked' ? 'revoked' : 'active'),
    cordons: new Map(),
    isOwnMachine: (member, id) => view.nodes.get(id)!.owners.has(member),
  }
  const find = async (_: unknown, { among, onCandidate }: FindOptions): Promise<unknown> => {
    search.count++
    const candidates = known
      .filter(({ id, state }) => state === 'alive' && (among?.has(id) ?? true))
      .map((node) => ({ ...node, rank: 0, attributes: { ...node.attributes, FreeCores: 1 } }))
    for (const candidate of candidates) onCandidate?.(candidate)
    await search.end
    return { candidates, explanation: { reason: search.reason, failedCount: 0 } }
  }
  const list = new MachineList({
    runtime,
    roster: { view },
    nodes: { find },
    grid: oneCellGrid(() => known.slice(0, 3)),
  } as never)
  return { list, runtime, search, view }
}

test('lists live, dead and distant machines, but no clients or revoked ones', async () => {
  expect((await setUp().list.search('')).machines).toMatchObject([
    { name: 'lab-1', state: 'alive', owner: 'Ada', cores: 4, freeCores: 1, labels: { fast: true } },
    { name: "bea's (old)" },
    { name: 'far', state: 'alive', owner: undefined },
    { name: 'lab-2', state: 'dead', cores: 16, freeCores: undefined },
    { name: 'lost', state: 'dead' },
  ])
})

test.each([
  ['LAB', ['lab-1', 'lab-2']],
  ['lab-1, far', ['lab-1', 'far']],
  ['l*2', ['lab-2']],
  ["bea's (", ["bea's (old)"]],
  ['fast', ['lab-1']],
  ['Site is undefined', ['far', 'lost']],
  ['Cores >= 8 && Site == "lyon"', ['lab-1', 'lab-2']],
  ['TARGET.FreeCores > 0 && Memory >= 15GiB', ['lab-1']],
])('selects by %s', async (text, names) => {
  expect((await setUp().list.search(text)).machines.map(({ name }) => name)).toEqual(names)
})

test('explains each condition, misspelt names and the position of an error', async () => {
  const { list } = setUp()
  expect((await list.search('Cores >= 8 && Site == "lyon"')).explanation?.conditions).toEqual([
    { condition: 'Cores >= 8', matchCount: 3, undefinedCount: 1, errorCount: 0, failedAloneCount: 0 },
    { condition: 'Site == "lyon"', matchCount: 2, undefinedCount: 2, errorCount: 0, failedAloneCount: 1 },
  ])
  expect((await list.search('Site > 3')).explanation?.conditions[0]?.errorCount).toBe(3)
  expect((await list.search('Coers > 1 && Site == lyon && membr(1, {})')).explanation?.warnings).toEqual(
    ['mean Cores?', 'double quotes', 'mean member?'].map((text) => expect.stringContaining(text)),
  )
  await expect(list.search('  Cores >= && true')).rejects.toMatchObject({ code: 'EXPRESSION_MALFORMED', column: 12 })
})

test('offers only values that find their machines', async () => {
  const { list } = setUp()
  const { attributes } = await list.vocabulary()
  expect(attributes.find(({ name }) => name === 'Site')?.values[0]).toEqual({ literal: '"lyon"', count: 2 })
  for (const { name, values, unit } of attributes)
    for (const { literal, count } of values)
      expect((await list.search(`${name} ${unit === 'bytes' ? '>=' : '=='} ${literal}`)).machines).toHaveLength(count)
})

test('shares one survey between requests until it is due again', async () => {
  const { list, search, runtime } = setUp()
  await Promise.all([list.search('a'), list.search('Cores > 1'), list.vocabulary()])
  await list.search('b')
  expect(search.count).toBe(1)
  runtime.nowMs += 2_000
  await list.search('')
  expect(search.count).toBe(2)
})

test('answers during a slow survey, and calls no machine dead that it may not have reached', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const { list, search } = setUp()
  const end = Promise.withResolvers<void>()
  Object.assign(search, { end: end.promise, reason: 'deadline' })
  const early = list.search('')
  await vi.advanceTimersByTimeAsync(1_000)
  expect(await early).toMatchObject({ totalCount: 4, isComplete: false })
  end.resolve()
  await vi.advanceTimersByTimeAsync(0)
  expect(await list.search('')).toMatchObject({ totalCount: 4, isComplete: false })
})

test.each([
  ['lab-1', 'socket', 'bea', /^allowed/],
  ['lab-1', 'guest', 'bea', /Only its owner, Ada/],
  ["bea's (old)", 'guest', 'ada', /^allowed/],
  ['id-lab-2', 'socket', 'ada', /must be up/],
  ['lab-2', 'socket', 'Ada', /also called Ada/],
  ['far', 'socket', 'ada', /No member owns/],
] as const)('says whether %s can be changed over a %s connection by %s', async (name, via, id, expected) => {
  expect((await setUp().list.get(name, { via, member: { id, name: id } })).refusal ?? 'allowed').toMatch(expected)
})

test('gives a machine that is joining time to announce itself', async () => {
  const { list, runtime, view } = setUp()
  view.nodes.set('id-new', { id: 'id-new', name: 'new', owners: new Set(), invitedBy: new Set() })
  expect((await list.search('new')).machines).toEqual([])
  runtime.nowMs += 30_000
  expect((await list.search('new')).machines).toMatchObject([{ state: 'dead' }])
})
