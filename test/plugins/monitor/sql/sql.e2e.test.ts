import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { connect } from '../../../../client.ts'
import type { SqlResult, TableList } from '../../../../plugins/monitor/index.ts'
import { ENTRY } from '../../../support/entry.ts'
import { until, type Machine } from '../../../support/machine.ts'
import { gridOf, type Member } from '../../../support/machines.ts'

const ENDLESS = 'WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n)'
const WAIT = { timeout: 90_000, interval: 250 }

const machines: Machine[] = []
let [first, second, third] = [] as unknown as [Member, Member, Member]

beforeAll(async () => {
  const all = 'labels: { Site: lyon }\nplugins:\n  monitor: { interval: 1s }\n'
  ;[first, second, third] = (await gridOf(3, machines, {}, { all })) as [Member, Member, Member]
  for (const machine of machines)
    await until(
      'all nodes answer',
      async () => (await machine.ask('/monitor/sql', { sql: 'SELECT 1 FROM nodes' })).answeredCount === 3,
    )
}, 300_000)

afterAll(async () => {
  await Promise.all(machines.map((machine) => machine.end()))
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

/** Waits until a query gives a complete result with these rows. */
async function expectRows(sql: string, rows: SqlResult['rows']): Promise<void> {
  await expect.poll(() => second.machine.ask('/monitor/sql', { sql }), WAIT).toMatchObject({ rows, unreached: [] })
}

/** Returns a process's name, state and parent, unless it is gone. */
function statOf(pid: string): string[] {
  try {
    return /\((.*)\) (\S) (\d+)/.exec(readFileSync(`/proc/${pid}/stat`, 'utf8'))!.slice(1)
  } catch {
    return []
  }
}

/** Starts an endless query, calls `end` once its process exists, and waits until that has exited. */
async function expectProcessEnds(
  { machine, daemon }: Member,
  end: (request: AbortController) => unknown,
): Promise<void> {
  const request = new AbortController()
  const client = await connect(machine)
  const outcome = client.sql
    .query(`${ENDLESS} SELECT count(*) FROM n`, { signal: request.signal, timeoutMs: 600_000 })
    .catch(() => 'failed')
  const find = (): string | undefined =>
    readdirSync('/proc').find((pid) => {
      const [name, , shell = ''] = statOf(pid)
      return name === 'roost-sql' && statOf(shell)[2] === String(daemon.pid)
    })
  let pid = ''
  await until('the query has a process', () => (pid = find() ?? '') !== '')
  await end(request)
  await until('the process has exited', () => statOf(pid)[0] !== 'roost-sql')
  expect(await outcome).toBe('failed')
}

test('aggregates over all nodes', async () => {
  expect(await first.machine.run('sql', 'SELECT site, count(*), avg(load) FROM nodes GROUP BY site')).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(/^SITE +COUNT\(\*\) +AVG\(LOAD\)\nlyon +3 +[\d.]+\n$/),
  })
  await expectRows(
    "SELECT DISTINCT n.name FROM metrics m JOIN nodes n ON n.id = node_id WHERE m.name = 'load' AND time > unixepoch() - 600 ORDER BY 1",
    [['n1'], ['n2'], ['n3']],
  )
})

test('every built-in column is documented', async () => {
  const sections = readFileSync(join(import.meta.dirname, '../../../../docs/reference/sql.md'), 'utf8').split('\n## ')
  const { tables }: TableList = await first.machine.json('sql', 'tables')
  for (const { name, columns } of tables.filter(({ isPublished }) => !isPublished)) {
    const section = sections.find((text) => text.startsWith(`${name}\n`))
    for (const column of columns)
      expect(section).toContain(`| \`${column.name}\` | ${column.type} | ${column.description} |`)
  }
})

test('another member sees a job, its unit, its rows and its usage once each, but not its command', async () => {
  const { machine } = first
  const flag = join(machine.home, 'private-word')
  writeFileSync(flag, '')
  const run = `${process.execPath} ${ENTRY} sql publish runs --shared loss=0.5; while [ -e ${flag} ]; do sleep 0.2; done`
  writeFileSync(join(machine.home, 'job.yaml'), JSON.stringify({ name: 'fit', run, where: 'Name == "n1"' }))
  let id = ''
  await until('the job is accepted', async () =>
    Boolean(({ id } = await machine.json('submit', '--key', 'fit', 'job.yaml'))),
  )
  await expectRows(
    'SELECT j.id, j.state, u.node, loss, publisher_id = j.owner_id FROM jobs j JOIN units u ON u.job_id = j.id JOIN runs r ON r.job_id = j.id',
    [[id, 'running', 'n1', 0.5, 1]],
  )
  const everything = async (): Promise<string> =>
    JSON.stringify((await second.machine.ask('/monitor/sql', { sql: 'SELECT * FROM jobs, units' })).rows)
  await expect.poll(everything, WAIT).toSatisfy((text: string) => text.includes(id) && !text.includes('private-word'))
  rmSync(flag)
  await expectRows('SELECT job_id, count(*), sum(cores), max(exit_code) FROM usage GROUP BY 1', [[id, 1, 1, 0]])
})

test("a member reads the rows of their job on another's machine, and its owner's query does not", async () => {
  const publish = `curl -sSf --unix-socket "$ROOST_SOCKET" http://roost/monitor/tables/fits --json '{"rows":[{"loss":0.5}]}'`
  expect(await first.machine.run('run', '--where', 'Name == "n2"', publish)).toMatchObject({ status: 0 })
  await second.machine.json('sql', 'publish', 'fits', 'loss=0.1')
  expect(await first.machine.json('sql', 'SELECT loss, node FROM fits')).toMatchObject({ rows: [[0.5, 'n2']] })
  await expectRows('SELECT loss FROM fits', [[0.1]])
})

test('lists volumes and applications once each', async () => {
  await first.machine.json('fs', 'mk', 'home', '--copies', '1')
  await first.machine.ask('/applications', { name: 'web', endpoints: ['http://127.0.0.1:1'] })
  await expectRows('SELECT name, copies, used FROM volumes', [['home', 1, 0]])
  await expectRows('SELECT name, node FROM applications', [['web', 'n1']])
})

test('follows the rows that a program publishes at another node', async () => {
  const { sql } = await connect(second.machine)
  await sql.publish('steps', [{ step: 1 }], { shared: true })
  let text = ''
  let interrupt = (): unknown => undefined
  const following = first.machine.runWith(
    {
      onSpawn(child) {
        child.stdout!.on('data', (more) => (text += more))
        interrupt = () => child.kill('SIGINT')
      },
    },
    ...['sql', '--follow', '--interval', '200ms', '--csv', 'SELECT step FROM steps'],
  )
  await until('the first row is printed', () => text.includes('1'))
  await sql.publish('steps', [{ step: 1 }, { step: 2 }], { shared: true })
  await until('the new rows are printed', () => text.includes('2'))
  interrupt()
  expect(await following).toMatchObject({ status: 130, stdout: 'step\r\n1\r\n1\r\n2\r\n' })
})

test('follows metrics without repeating a sample', async () => {
  const { sql } = await connect(first.machine)
  const times: unknown[] = []
  let batchesCount = 0
  for await (const { rows } of sql.follow("SELECT time FROM metrics WHERE name = 'load' AND node = 'n2'", {
    everyMs: 300,
  })) {
    times.push(...rows.flat())
    if (rows.length > 0 && ++batchesCount === 3) break
  }
  expect(times).toEqual([...new Set(times)].sort((one, other) => Number(one) - Number(other)))
})

test('stops a query at the limits on time and memory, and when its request ends', async () => {
  await expectProcessEnds(second, (request) => request.abort())
  const { sql } = await connect(first.machine)
  await expect(sql.query(`${ENDLESS} SELECT count(*) FROM n`, { timeoutMs: 300 })).rejects.toMatchObject({
    code: 'TIMEOUT',
  })
  await expect(sql.query('SELECT length(randomblob(600000000))')).rejects.toMatchObject({ code: 'SQL_LIMIT' })
})

test("a killed daemon's query ends, and results name the node in every format", async () => {
  await expectProcessEnds(third, () => third.machine.kill(third.daemon))
  const [table, csv, json] = await Promise.all(
    [[], ['--csv', '--allow-partial'], ['--json']].map((flags) =>
      first.machine.run('sql', ...flags, 'SELECT count(*) n FROM nodes'),
    ),
  )
  const stderr = expect.stringContaining('no rows from n3')
  expect([table, csv, json]).toMatchObject([
    { status: 5, stdout: 'N\n2\n', stderr },
    { status: 0, stdout: 'n\r\n2\r\n', stderr },
    { status: 5 },
  ])
  expect(JSON.parse(json!.stdout)).toMatchObject({ rows: [[2]], isComplete: false, unreached: [{ name: 'n3' }] })
})

test('results are complete again once the dead node is revoked', async () => {
  expect(await first.machine.run('vo', 'revoke', third.id, '--force')).toMatchObject({ status: 0 })
  await expectRows('SELECT count(*) FROM nodes', [[2]])
  const { unreached }: SqlResult = await second.machine.ask('/monitor/sql', { sql: 'SELECT name FROM volumes' })
  expect(unreached.map(({ name }) => name)).not.toContain('n3')
})

test("a machine that enters another grid leaves the old grid's data behind", async () => {
  const { machine } = second
  await machine.json('leave', '--force')
  const leftAt = Date.now() / 1_000
  await machine.up()
  await expectRows('SELECT count(*) FROM published_columns', [[0]])
  await expectRows(`SELECT count(*) FROM metrics WHERE time + seconds < ${leftAt - 1}`, [[0]])
})
