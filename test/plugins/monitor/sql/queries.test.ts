import { DatabaseSync } from 'node:sqlite'
import { describe, expect, test } from 'vitest'
import { ADMITTED_COUNT_MAX, RUNNING_COUNT_MAX } from '../../../../plugins/monitor/sql/coordinator/coordinator.ts'
import { AGGREGATES } from '../../../../plugins/monitor/sql/plan/index.ts'
import { sqlRoutes } from '../../../../plugins/monitor/sql/routes.ts'
import { SCANS_PER_PEER_MAX } from '../../../../plugins/monitor/sql/scan/index.ts'
import { PAGE_BYTES_MAX, type Scan } from '../../../../plugins/monitor/sql/wire.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { never, SqlGrid, tableOf, WALL_MS } from './sql-grid.ts'

const COLUMNS = 'n INTEGER, site TEXT, load REAL, note TEXT'
const NOTES: Scan = { table: 'machines', inputs: [{ name: 'note', type: 'TEXT' }], outputs: ['note'] }

/** Returns three nodes, each of which needs several pages for its notes. */
function threeNodes(): SqlGrid {
  const rows = Array.from({ length: 1_000 }, (_, n) => ({
    n,
    site: n % 2 ? 'lyon' : 'pisa',
    load: n,
    note: 'é'.repeat(200),
  }))
  return new SqlGrid(
    [0, 1, 2].map(() => [
      tableOf('machines', COLUMNS, () => rows),
      tableOf('sites', 'name TEXT', () => [{ name: 'lyon' }]),
    ]),
  )
}

describe('the plan', () => {
  test.each([
    'SELECT site, count(*), avg(load) FROM machines GROUP BY site',
    'SELECT count(DISTINCT site), sum(n) FILTER (WHERE load > 3) FROM machines',
    'SELECT DISTINCT site FROM machines',
    'SELECT n AS k FROM machines ORDER BY k DESC LIMIT 3',
    'SELECT n FROM machines LIMIT 3',
    'SELECT n FROM machines WHERE n < 3 AND random() IS NOT NULL',
    'SELECT n FROM sites LEFT JOIN machines ON site = name AND n < 3',
    'WITH few AS (SELECT n FROM machines WHERE n = 1) SELECT m.n FROM few, machines m WHERE m.n = 2',
    `SELECT n FROM machines WHERE n > unixepoch() - ${WALL_MS / 1_000 - 997}`,
  ])('leaves most rows at the nodes: %s', async (sql) => {
    const grid = threeNodes()
    expect((await grid.query(sql)).rows).not.toEqual([])
    expect(grid.receivedBytes).toBeLessThan(300)
  })

  test('is explained without asking any node', async () => {
    const grid = threeNodes()
    const plan = await grid.coordinator.explain(
      { sql: 'SELECT max(n) FROM machines WHERE load > 1', timeoutMs: 600_000 },
      never,
    )
    expect(plan.scans[0]?.atNodes).toBe(
      'SELECT max("n") AS "#1" FROM "machines" WHERE ("load" > 1) HAVING count(*) > 0',
    )
    expect(plan.atCoordinator).toBe('SELECT max("#1") FROM machines')
    expect(grid.requests).toEqual([])
  })

  test("knows all of SQLite's aggregate functions", () => {
    using database = new DatabaseSync(':memory:')
    const names = database
      .prepare("SELECT DISTINCT name FROM pragma_function_list WHERE type <> 's'")
      .all()
      .map(({ name }) => String(name))
    const windowOnly = /rank$|_value$|^(?:row_number|ntile|cume_dist|lag|lead)$/
    expect(new Set(names.filter((name) => !windowOnly.test(name)))).toEqual(AGGREGATES)
  })

  test('keeps 64-bit integers exact', async () => {
    const grid = new SqlGrid([0, 1].map(() => [tableOf('big', 'n', () => [{ n: 2n ** 60n + 1n }])]))
    expect((await grid.query("SELECT sum(n), max(n * 1e999), x'00ff' FROM big")).rows).toEqual([
      [String(2n ** 61n + 2n), 'Infinity', '00ff'],
    ])
  })
})

describe('faults', () => {
  const COUNTS = 'SELECT (SELECT count(note) FROM machines), (SELECT count(*) FROM sites)'

  test.each([0, 1, 2, 3, 4])('a node that fails at request %i is named and contributes nothing', async (failing) => {
    const grid = threeNodes()
    let count = 0
    grid.link = (to, _, deliver) =>
      to === 'n1' && count++ === failing ? Promise.reject(new RoostError('CALL_TIMEOUT', '')) : deliver()
    expect(await grid.query(COUNTS)).toMatchObject({
      rows: [[2_000, 2]],
      unreached: [{ name: 'n1', reason: 'it did not answer in time' }],
      isComplete: false,
      answeredCount: 2,
    })
  })

  test('requests that arrive twice change nothing', async () => {
    const grid = threeNodes()
    grid.link = async (_to, _request, deliver) => (await Promise.all([deliver(), deliver()]))[1]
    expect(await grid.query(COUNTS)).toMatchObject({ rows: [[3_000, 3]], isComplete: true })
  })

  test('dead nodes and those without the plugin are named', async () => {
    const grid = threeNodes()
    grid.states.set('n1', 'dead')
    grid.link = (to, _, deliver) => (to === 'n2' ? Promise.reject(new RoostError('PROTOCOL_UNKNOWN', '')) : deliver())
    expect((await grid.query(COUNTS)).unreached).toMatchObject([
      { reason: 'it is down' },
      { reason: 'the plugin does not run there' },
    ])
    await expect(grid.query('SELECT * FROM runs')).rejects.toThrow('no such table: runs, unless it is at n1, n2')
  })

  test.each(['[[1]]', '[[1,2]]\n', '{}\n', '[[{"i":"9999999999999999999"}]]\n', '[[\n'])(
    'a node that sends %j is named',
    async (text) => {
      const grid = threeNodes()
      grid.link = async (to, _, deliver) =>
        to === 'n1' ? { type: 'last', bytes: Buffer.from(text), partitions: [] } : deliver()
      expect(await grid.query('SELECT count(*) FROM sites')).toMatchObject({
        rows: [[2]],
        unreached: [{ code: 'MESSAGE_MALFORMED' }],
      })
    },
  )

  test('a partition is missing only if no node serves it', async () => {
    const reports = [
      [
        { id: 'a', problem: 'no leader' },
        { id: 'b', problem: 'no leader' },
      ],
      [{ id: 'a' }],
    ]
    const grid = new SqlGrid(
      reports.map((partitions) => [tableOf('logs', 'n', ({ report }) => (partitions.forEach(report), []))]),
    )
    expect((await grid.query('SELECT * FROM logs')).unreached).toMatchObject([{ name: 'b', reason: 'no leader' }])
  })
})

describe('limits', () => {
  test('too many gathered bytes or result rows are an error', async () => {
    const grid = threeNodes()
    await expect(grid.query('SELECT 1 FROM machines a, machines b')).rejects.toThrow('the result has over 100000 rows')
    const bytes = new Uint8Array(PAGE_BYTES_MAX)
    grid.link = async () => ({ type: 'more', bytes })
    await expect(grid.query('SELECT * FROM sites')).rejects.toMatchObject({ code: 'SQL_LIMIT' })
  })

  test('a few queries run at once, more wait, and the rest are refused', async () => {
    const grid = new SqlGrid([[tableOf('sites', 'n', () => [])]])
    const gate = Promise.withResolvers<void>()
    grid.link = (_to, _request, deliver) => gate.promise.then(deliver)
    const admitted = Array.from({ length: ADMITTED_COUNT_MAX }, () =>
      grid.query('SELECT * FROM sites', new AbortController().signal),
    )
    await expect(grid.query('SELECT 1')).rejects.toMatchObject({ code: 'BUSY' })
    await expect.poll(() => grid.requests.length).toBe(RUNNING_COUNT_MAX)
    gate.resolve()
    expect((await Promise.all(admitted)).every(({ isComplete }) => isComplete)).toBe(true)
  })

  test.each([
    '(SELECT 1)',
    'note IN machines',
    '1) UNION SELECT (1',
    '1; SELECT 1',
    'length(zeroblob(1000))',
    "printf('%1000d', 1)",
    'note || note',
    'note LIKE note',
    'instr(note, note)',
    'count(*) OVER ()',
    'random()',
    Array.from({ length: 20 }, () => `note LIKE '${'%a'.repeat(50)}'`).join(' OR '),
  ])('a node refuses unbounded filter %#', async (where) => {
    await expect(
      threeNodes().servers[0]!.answer('n1', { type: 'open', id: 1, scan: { ...NOTES, where } }),
    ).rejects.toThrow('nodes do not evaluate')
  })

  test("a node drops a peer's abandoned scans, but not another's", async () => {
    const server = threeNodes().servers[0]!
    await server.answer('n2', { type: 'open', id: 0, scan: NOTES })
    for (let id = 0; id <= SCANS_PER_PEER_MAX; id++) await server.answer('n1', { type: 'open', id, scan: NOTES })
    await expect(server.answer('n1', { type: 'next', id: 0, page: 1 })).rejects.toMatchObject({ code: 'CONFLICT' })
    expect((await server.answer('n2', { type: 'next', id: 0, page: 1 })).type).toBe('more')
    server.stop()
  })
})

describe('errors', () => {
  test.each([
    'DELETE FROM sites',
    "ATTACH ':memory:' AS other",
    '/* */ pragma user_version',
    "VACUUM INTO ':memory:'",
    'WITH x AS (SELECT 1) INSERT INTO sites SELECT * FROM x',
    "SELECT load_extension('')",
    'SELECT * FROM pragma_database_list',
  ])('refuses %s', (sql) => expect(threeNodes().query(sql)).rejects.toThrow('read-only'))

  test.each([
    ['SELECT n,\n  laod FROM machines', { hint: 'did you mean load?', line: 2, column: 3 }],
    ['SELECT * FROM machine', { hint: 'did you mean machines?' }],
    ['SELECT n FORM machines', { hint: 'did you mean FROM?', column: 10 }],
    ['SELCT 1', { hint: 'did you mean SELECT?' }],
    ['SELECT cuont(*) FROM sites', { hint: 'did you mean count?' }],
    ['SELECT * FROM sites WHERE name = "Lyon"', { hint: "put text in single quotes: 'Lyon'" }],
    ['SELECT 1; SELECT 2', { message: 'only one statement is allowed' }],
    ['SELECT * FROM sites WHERE name = $SITE', { column: 34 }],
    ["SELECT * FROM sites WHERE name ->> 'a'", { message: 'malformed JSON' }],
    [' -- nothing', { message: 'the query is empty' }],
  ])('explains %j', (sql, expected) =>
    expect(threeNodes().query(sql)).rejects.toMatchObject({ code: 'SQL_INVALID', ...expected }),
  )
})

test('following a table that changes yields the rows that the previous result lacked', async () => {
  let rows = [{ state: 'queued' }]
  const next = new SqlGrid([[tableOf('tasks', 'state', () => rows)]]).follow('SELECT * FROM tasks')
  expect((await next()).rows).toEqual([['queued']])
  expect((await next()).rows).toEqual([])
  rows = [{ state: 'queued' }, { state: 'running' }, { state: 'queued' }]
  expect((await next()).rows).toEqual([['running'], ['queued']])
})

test('a followed query ends as soon as the daemon starts to shut down', async () => {
  const { coordinator } = new SqlGrid([[]])
  const { app, drain } = sqlRoutes({
    coordinator: async () => coordinator,
    published: () => expect.unreachable(),
    stopping: never,
  })
  const response = await app!.request('/sql/follow', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ sql: 'SELECT 1', everyMs: 3_600_000 }),
  })
  const reader = response.body!.getReader()
  expect(await reader.read()).toMatchObject({ done: false })
  drain!()
  expect(await reader.read()).toMatchObject({ done: true })
})
