import { describe, expect, test } from 'vitest'
import type { Attributes } from '../../../overlay/index.ts'
import { machinesPopulation } from '../../../sim/population/index.ts'
import { queryOf, readQueries, readWant, translatePredicate, WANT_ALL } from '../../../sim/queries/index.ts'

const MACHINE: Attributes = { Cores: 8, CpuSpeed: 2_400, Site: 'Lyon', 'gpu.driver': 550, model: 'Xeon (Gold) 5.0' }

/** Evaluates a SQL predicate on `MACHINE`. */
function holds(predicate: string): boolean {
  return queryOf(translatePredicate(predicate), 1).isMatch(MACHINE)
}

describe('a predicate', () => {
  test.each([
    ['cores >= 8', true],
    ['CORES > 8', false],
    ['clock_hz = 2400000000', true],
    ['cores between 4 and 8 and clock_hz < 3e9', true],
    ["site = 'Lyon'", true],
    ["site = 'lyon'", false],
    ["site <> 'lyon'", true],
    ["site in ('Paris', 'Lyon')", true],
    ["site not in ('Paris', 'Lyon')", false],
    ["site like 'l%N'", true],
    ["site like 'L_n'", false],
    ["model like '%(gold) 5.0'", true],
    ["model like '%(gold) 5x0'", false],
    ['gpu.driver >= 550', true],
    ['cores = 1 or cores = 2 or cores = 8', true],
    ['cores = 8 or cores = 9 and cores = 10', true],
    ['(cores = 8 or cores = 9) and cores = 10', false],
    ['not cores < 8', true],
    ['not (cores >= 8 and clock_hz > 3000000000)', true],
    ["cpu_vendor = 'Intel'", false],
    ["cpu_vendor <> 'Intel'", false],
    ["not cpu_vendor = 'Intel'", false],
    ["cpu_vendor = 'Intel' or cores = 8", true],
    ["not (cpu_vendor = 'Intel' and cores = 8)", false],
    ["not (cpu_vendor = 'Intel' and cores = 9)", true],
    ["cpu_vendor like '%'", false],
    ["not cpu_vendor like 'x'", false],
    ['model <> 7742', true],
    ['cpu_vendor <> 1', false],
    ['gpus < 1', false],
    ['not gpus < 1', false],
    ['cpu_vendor is null and site is not null', true],
    ["site = 'Ly''on'", false],
  ])('%s is %s as in SQL, with missing attributes as null', (predicate, is) => {
    expect(holds(predicate)).toBe(is)
  })

  test.each([
    ['cores >=', 'column 9: expected a number'],
    ['cores >= 8 and', 'expected a column, not the end'],
    ['cores 8', 'column 7: expected a comparison'],
    ['cores >= 8 cores', 'column 12'],
    ['(cores >= 8', 'expected `)`'],
    ['cores between 1 or 2', 'expected `and`'],
    ["site in ('a'", 'expected `,` or `)`'],
    ['site is 8', 'expected `null`'],
    ['cores >= $8', 'column 10'],
    ["site = 'open", `unexpected "'open"`],
    ['os_release = 12', 'put 12 in single quotes'],
    ["cores = 'many'", 'not a whole number'],
    ["site < 'm'", 'compared only with = and <>'],
    ['', 'expected a column'],
    [`${'('.repeat(100)}cores = 1${')'.repeat(100)}`, 'levels of nesting'],
  ])('"%s" is rejected', (predicate, words) => {
    expect(() => translatePredicate(predicate)).toThrow(words)
    expect(() => translatePredicate(predicate)).toThrow(expect.objectContaining({ code: 'USAGE' }))
  })
})

test.each([
  ['rack', ['01', '02', 'A', '2.50', '1e-7', '100000000000000000', 'True', 'false']],
  ['cores', ['4', '08']],
  ['clock_hz', ['2400000000', '2400500000']],
  ['os_release', ['22.04', '22.10', '12']],
])('a quoted literal selects the row that has the same text in the column %s', (column, cells) => {
  const population = machinesPopulation([column, ...cells].join('\n'), 'm.csv', 1)
  const select = (predicate: string): string[] => {
    const { isMatch } = queryOf(translatePredicate(predicate), 1)
    return cells.filter((_, index) => isMatch(population.machine(index).attributes))
  }
  for (const cell of cells) {
    expect(select(`${column} = '${cell}'`)).toEqual([cell])
    expect(select(`${column} <> '${cell}'`)).toEqual(cells.filter((other) => other !== cell))
  }
})

describe('a file of queries', () => {
  test('accepts both query languages and a count per query', () => {
    const text =
      '{"where": "Cores >= 8", "want": 3}\n\n{"predicate": "cores >= 8", "count": 930}\n{"where": "true", "want": "all"}'
    const queries = readQueries(text, 'q.jsonl', 50)
    expect(queries.map(({ where, count }) => [where, count])).toEqual([
      ['Cores >= 8', 3],
      ['Cores >= 8', 50],
      ['true', WANT_ALL],
    ])
    expect(queries.map(({ isMatch }) => isMatch(MACHINE))).toEqual([true, true, true])
  })

  test.each([
    ['invalid JSON', 'cores >= 8', 1, 'invalid JSON'],
    ['no object', '{"where": "true"}\n[1]', 2, 'one object'],
    ['neither form', '{"where": "true"}\n{"count": 1}', 2, 'one of `where` and `predicate`'],
    ['both forms', '{"where": "true", "predicate": "cores = 1"}', 1, 'one of'],
    ['an invalid expression', '\n{"where": "Cores >="}', 2, 'line 2'],
    ['an invalid predicate', '{"predicate": "cores >="}', 1, 'column 9'],
    ['a count of 0', '{"where": "true", "want": 0}', 1, 'from 1 to'],
    ['nothing', '\n\n', 1, 'no query'],
  ])('with %s is rejected with the line number', (_, text, line, words) => {
    const reading = expect(() => readQueries(text, 'q.jsonl', 50))
    reading.toThrow(expect.objectContaining({ code: 'USAGE', line, file: 'q.jsonl' }))
    reading.toThrow(words)
  })

  test.each(['0', '-1', '1.5', 'some', '1000001'])('rejects %s as the number of nodes wanted', (text) => {
    expect(() => readWant(text)).toThrow(expect.objectContaining({ code: 'USAGE' }))
  })
})
