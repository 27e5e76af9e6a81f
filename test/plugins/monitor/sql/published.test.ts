import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CATALOG, PublishedTables } from '../../../../plugins/monitor/sql/published/index.ts'
import { RowStore, STORE_LIMITS } from '../../../../plugins/monitor/sql/published/row-store.ts'
import type { Caller } from '../../../../overlay/contract/index.ts'
import { SqlGrid } from './sql-grid.ts'

const owner: Caller = { via: 'socket', member: { id: 'owner', name: '' } }
const guest: Caller = { via: 'guest', member: { id: 'guest', name: '' } }
const job: Caller = { via: 'job', job: { id: 'job', unit: 'job.1.0', owner: 'guest' } }
const KEPT = { keepMs: 1_000, replace: false }

function twoNodes() {
  const clock = { wallMs: 0 }
  const nodes = ['n0', 'n1'].map(
    (node) =>
      new PublishedTables({
        path: ':memory:',
        wallMs: () => clock.wallMs,
        node: () => ({ node, node_id: node }),
        memberName: (id) => id.toUpperCase(),
      }),
  )
  const grid = new SqlGrid(
    nodes.map(() => [{ ...CATALOG, rows: () => [] }]),
    { published: (at, name, member) => nodes[at]!.table(name, member) },
  )
  const publish = (at: number, caller: Caller, rows: Record<string, unknown>[], more = {}) =>
    nodes[at]!.publish('Runs', { ...KEPT, rows, ...more }, caller)
  return {
    clock,
    first: nodes[0]!,
    grid,
    publish,
    rows: async (sql = 'SELECT n FROM runs') => (await grid.query(sql)).rows,
  }
}

test('a table has the columns of all publishers, and records who they are', async () => {
  const { publish, rows } = twoNodes()
  publish(0, owner, [{ N: 1, tags: ['a'] }])
  publish(1, job, [{ n: 'two', constructor: true }], { shared: true })
  expect(await rows('SELECT n, tags, constructor, publisher, job_id, node FROM runs')).toEqual([
    [1, '["a"]', null, 'OWNER', null, 'n0'],
    ['two', null, 1, 'GUEST', 'job', 'n1'],
  ])
})

test('a member sees only their own rows and columns, and those that are shared', async () => {
  const { grid, publish, rows } = twoNodes()
  publish(1, job, [{ n: 1, secret: 1 }])
  await expect(rows()).rejects.toThrow('no such table')
  publish(0, owner, [{ n: 2 }])
  publish(1, guest, [{ n: 3 }], { shared: true })
  expect(await rows()).toEqual([[2], [3]])
  expect(await rows('SELECT DISTINCT column_name FROM published_columns')).toEqual([['n']])
  grid.member = 'guest'
  expect(await rows('SELECT n, secret FROM runs')).toEqual([
    [1, 1],
    [3, null],
  ])
})

test('rows expire, and the table with the last of them', async () => {
  const { clock, publish, rows } = twoNodes()
  publish(0, owner, [{ n: 1 }], { keepMs: 2_000 })
  publish(0, owner, [{ n: 2 }])
  clock.wallMs = 1_000
  expect(await rows()).toEqual([[1]])
  clock.wallMs = 2_000
  await expect(rows()).rejects.toThrow('no such table')
})

test("only the machine's owner can remove the rows of others", async () => {
  const { first, publish, rows } = twoNodes()
  for (const [n, caller] of [owner, guest, job].entries()) publish(0, caller, [{ n }], { shared: true })
  publish(0, job, [{ n: 3 }], { replace: true, shared: true })
  expect(await rows()).toEqual([[0], [1], [3]])
  for (const caller of [guest, job]) expect(() => first.remove('runs', caller, { isForAll: true })).toThrow('only this')
  first.remove('runs', guest, { isForAll: false })
  expect(await rows()).toEqual([[0]])
  publish(0, guest, [{ n: 4 }])
  expect(first.remove('runs', owner, { isForAll: true }).removedCount).toBe(2)
})

test.each([{ publisher: 'x' }, { 'a b': 1 }, { a: 1, A: 2 }, {}, { a: 'x'.repeat(20_000) }])(
  'invalid row %# changes nothing',
  async (row) => {
    const { publish, rows } = twoNodes()
    publish(0, owner, [{ n: 1 }])
    expect(() => publish(0, owner, [{ n: 2 }, row], { replace: true })).toThrow(/^row 2/)
    expect(await rows()).toEqual([[1]])
  },
)

test('a followed table yields each row once, also across an outage', async () => {
  const { grid, publish } = twoNodes()
  publish(1, owner, [{ n: 1 }])
  const next = grid.follow('SELECT n FROM runs WHERE n > 0')
  expect((await next()).rows).toEqual([[1]])
  publish(1, owner, [{ n: 1 }, { n: 0 }], { replace: true })
  grid.states.set('n1', 'dead')
  expect(await next()).toMatchObject({ rows: [], unreached: [{ name: 'n1' }] })
  publish(0, owner, [{ n: 2 }])
  expect((await next()).rows).toEqual([[2]])
  grid.states.clear()
  expect(await next()).toMatchObject({ rows: [[1]], unreached: [] })
  expect((await next()).rows).toEqual([])
})

test('a publication over a limit is refused until older rows expire', () => {
  let wallMs = 0
  const store = new RowStore(':memory:', () => wallMs, {
    ...STORE_LIMITS,
    memberBytes: 600,
    nodeBytes: 900,
    memberTablesCount: 1,
    columnsCount: 1,
  })
  const publish = (member: string, table = 'a', column = 'n') =>
    store.publish(table, { ...KEPT, rows: [{ [column]: 1 }] }, { member })
  for (const member of ['x', 'x', 'y']) publish(member)
  expect(() => publish('x')).toThrow('MiB per member')
  expect(() => publish('y')).toThrow('MiB in all')
  expect(() => publish('y', 'b')).toThrow('tables per member')
  expect(() => publish('y', 'a', 'm')).toThrow('columns per table')
  expect(() => publish('y', 'Jobs')).toThrow('is reserved')
  expect([...store.batches('a', 'x'), ...store.batches('a', 'y')]).toHaveLength(3)
  wallMs = 1_000
  expect(publish('x', 'b').addedCount).toBe(1)
})

test('rows survive a restart, and a damaged file is reported', () => {
  const dir = mkdtempSync(join(tmpdir(), 'roost-test-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const open = (): RowStore => new RowStore(join(dir, 'rows'), () => 0)
  const before = open()
  before.publish('a', { ...KEPT, rows: [{ n: 1 }] }, { member: 'x' })
  before.close()
  const after = open()
  expect([...after.batches('a', 'x')]).toMatchObject([{ rows: [{ n: 1 }] }])
  after.close()
  writeFileSync(join(dir, 'rows'), 'x'.repeat(4_096))
  expect(open).toThrow('cannot be opened')
})
