import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, onTestFinished, test, vi } from 'vitest'
import { readDefaults } from '../../aem/service/settings.ts'
import { migrateDataDirectory, MIGRATIONS } from '../../migrations/data/runner.ts'
import { requireStartable } from '../../node/data/index.ts'

const PUBLISHED = 'plugins/monitor/sql/published.sqlite'
const [BACKUP, MARK] = ['plugins/aem/backups/node/unit-6-9-00', 'plugins/aem/backups/node/unit-1.only']

function directoryWith(files: Record<string, string>): string {
  const directory = mkdtempSync(join(tmpdir(), 'roost-migration-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true })
    writeFileSync(join(directory, name), text)
  }
  return directory
}

/** Returns a directory that needs every migration. */
function oldDirectory(): string {
  const directory = directoryWith({
    'plugins/aem/database/CURRENT': '',
    [PUBLISHED]: '',
    [BACKUP]: 'result',
    [MARK]: '',
  })
  using database = new DatabaseSync(join(directory, PUBLISHED))
  database.exec(`
    CREATE TABLE batches (id); INSERT INTO batches VALUES (1);
    CREATE TABLE columns (until_ms); INSERT INTO columns VALUES (9);
    PRAGMA user_version = 1`)
  return directory
}

function contentsOf(directory: string): Record<string, string> {
  const files = globSync('**', { cwd: directory }).filter((name) => statSync(join(directory, name)).isFile())
  return Object.fromEntries(files.map((name) => [name, readFileSync(join(directory, name), 'hex')]))
}

test('keeps a backup of results, and removes its mark', async () => {
  const directory = oldDirectory()
  await migrateDataDirectory(directory)
  expect([BACKUP, MARK].map((name) => existsSync(join(directory, name)))).toEqual([true, false])
})

test('keeps the GPUs of release 0.1 visible, and the rows of format 1 shared', async () => {
  const directory = oldDirectory()
  await migrateDataDirectory(directory)
  expect(readDefaults(join(directory, 'plugins/aem'))).toEqual({ hideGpus: false })
  using database = new DatabaseSync(join(directory, PUBLISHED))
  const row = database.prepare('SELECT is_shared, shared_until_ms FROM batches, columns').get()
  expect({ ...row }).toEqual({ is_shared: 1, shared_until_ms: 9 })
})

test.each([{}, { 'plugins/aem/database/CURRENT': '', 'plugins/aem/created-with-format-2': '' }])(
  'hides the GPUs of a later node: %j',
  async (files) => {
    const directory = directoryWith(files)
    await migrateDataDirectory(directory)
    expect(readDefaults(join(directory, 'plugins/aem'))).toBeUndefined()
  },
)

test.each([...MIGRATIONS.keys()])('gives the same result after a stop just behind migration %i', async (last) => {
  const [whole, stopped] = [oldDirectory(), oldDirectory()]
  await migrateDataDirectory(whole)
  const failing = MIGRATIONS.with(last, async (dataDir) => {
    await MIGRATIONS[last]!(dataDir)
    throw new Error('killed')
  })
  await expect(migrateDataDirectory(stopped, failing)).rejects.toThrow('killed')
  await migrateDataDirectory(stopped)
  expect(contentsOf(stopped)).toEqual(contentsOf(whole))
})

test('runs each migration once', async () => {
  const directory = directoryWith({})
  const [first, second] = [vi.fn(), vi.fn()]
  for (const migrations of [[first], [first, second], [first, second]])
    await migrateDataDirectory(directory, migrations)
  expect([first.mock.calls.length, second.mock.calls.length]).toEqual([1, 1])
})

test('refuses the directory of a newer release, and changes nothing', async () => {
  const directory = oldDirectory()
  writeFileSync(join(directory, 'layout.json'), JSON.stringify({ version: MIGRATIONS.length + 1 }))
  const before = contentsOf(directory)
  expect(() => requireStartable(directory)).toThrow('is from a newer version of roost')
  await expect(migrateDataDirectory(directory)).rejects.toThrow('is from a newer version of roost')
  expect(contentsOf(directory)).toEqual(before)
})

test("still refuses to start after an earlier release's interrupted restore", async () => {
  const directory = directoryWith({ 'replacing.json': '{"version":1,"command":"roost restore"}' })
  await migrateDataDirectory(directory)
  expect(() => requireStartable(directory)).toThrow('`roost restore` has not finished')
})

test('leaves a damaged database of published tables to its plugin', async () => {
  const directory = directoryWith({ [PUBLISHED]: 'not a database'.repeat(99) })
  await migrateDataDirectory(directory)
  expect(readFileSync(join(directory, PUBLISHED), 'utf8')).toBe('not a database'.repeat(99))
  expect(existsSync(join(directory, 'layout.json'))).toBe(true)
})
