// Opens files in format 1 of the monitoring plugin. Never regenerate them: a new format gets a folder of its own.
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, onTestFinished, test } from 'vitest'
import { migrateDataDirectory } from '../../migrations/data/index.ts'
import { LedgerFile } from '../../plugins/monitor/alerts/ledger-file.ts'
import { openSummaries } from '../../plugins/monitor/history/store/index.ts'
import { ScrapeEndpoint } from '../../plugins/monitor/prometheus/endpoint.ts'
import { RowStore } from '../../plugins/monitor/sql/published/row-store.ts'
import type { Host } from '../../overlay/contract/index.ts'
import { JOB, START_MS, TestHistory } from '../plugins/monitor/history/fixture.ts'
import { temporaryDirectory } from '../node/data/temporary.ts'

const log = { warn: () => {} }

/** Copies the fixtures, and returns the path of one. */
function fixture(name = ''): string {
  const directory = temporaryDirectory()
  cpSync(join(import.meta.dirname, 'monitor-1'), directory, { recursive: true })
  return join(directory, name)
}

/** Restores a database from its dump, and returns its path. */
function databaseOf(dump: string, format = 1): string {
  const path = fixture(dump)
  const database = new DatabaseSync(`${path}.db`)
  database.exec(`${readFileSync(path, 'utf8')} PRAGMA user_version = ${format}`)
  database.close()
  return `${path}.db`
}

function stateFileIn(dataDir: string): LedgerFile {
  return new LedgerFile({ dataDir, log, runtime: { crypto: { sign: () => new Uint8Array(64) } } } as unknown as Host)
}

async function endpointOf(file: string): Promise<ScrapeEndpoint> {
  const endpoint = await ScrapeEndpoint.restore({ file, log, scrape: async () => '' })
  onTestFinished(() => endpoint.stop())
  return endpoint
}

test('reads the tiers, the journal and the copies of a history', () => {
  const { store, copies } = new TestHistory({ path: databaseOf('history.sql') })
  expect([...store.rows({ stepMs: 60_000 })]).toMatchObject([
    { atMs: START_MS, name: 'load', count: 3, min: 1, max: 5, mean: 3 },
    { jobId: JOB, owner: 'member', name: 'custom.loss', mean: 0.25 },
  ])
  expect(openSummaries(copies.summaries('peer'))[0]?.frames).toHaveLength(3)
})

test('reads and replaces published rows', async () => {
  const dataDir = temporaryDirectory()
  const path = join(dataDir, 'plugins/monitor/sql/published.sqlite')
  cpSync(databaseOf('published.sql'), path)
  await migrateDataDirectory(dataDir)
  const store = new RowStore(path, () => START_MS)
  onTestFinished(() => store.close())
  expect([...store.batches('runs', 'other')]).toMatchObject([
    { member: 'member', atMs: START_MS, rows: [{ loss: 0.25 }] },
  ])
  expect(store.columns('other')).toEqual([{ table: 'runs', member: 'member', column: 'loss' }])
  expect(store.publish('runs', { rows: [{ loss: 1 }], keepMs: 1, replace: true }, { member: 'member' })).toMatchObject({
    removedCount: 1,
  })
})

test('reads every kind of alert entry', async () => {
  const state = await stateFileIn(fixture()).read()
  expect(state?.entries.map(({ type }) => type).join(' ')).toBe(
    'change change change alert delivery pending departure volume',
  )
  expect(state?.machines).toMatchObject([{ name: 'lab-3', state: 'dead', attributes: { Cores: 4 } }])
})

test('reopens the Prometheus endpoint', async () => {
  const endpoint = await endpointOf(fixture('endpoint.json'))
  expect(endpoint.report()).toMatchObject({ endpoint: { token: '0'.repeat(64) }, problem: undefined })
})

test('leaves newer published rows alone', () => {
  const path = databaseOf('published.sql', 3)
  const before = readFileSync(path, 'hex')
  expect(() => new RowStore(path, () => START_MS)).toThrow('later version')
  expect(readFileSync(path, 'hex')).toBe(before)
})

test('leaves newer alerts alone', async () => {
  const directory = fixture()
  const file = stateFileIn(directory)
  await file.write({ format: 2 })
  const before = readFileSync(join(directory, 'alerts/state'))
  expect(await file.read()).toBeUndefined()
  await expect(file.write({ format: 1 })).rejects.toThrow('newer version')
  expect(file.checks()).toMatchObject([{ state: 'warning' }])
  expect(readFileSync(join(directory, 'alerts/state'))).toEqual(before)
})

test('leaves a newer Prometheus endpoint alone until it is turned off', async () => {
  const file = fixture('endpoint.json')
  writeFileSync(file, '{"version":2}')
  const endpoint = await endpointOf(file)
  await expect(endpoint.change({})).rejects.toThrow('newer version')
  expect(readFileSync(file, 'utf8')).toBe('{"version":2}')
  await endpoint.remove()
  expect(await endpoint.change({})).toEqual({ endpoint: expect.anything() })
})
