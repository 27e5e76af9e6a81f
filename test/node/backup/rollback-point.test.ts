import { appendFileSync, globSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { plugin as jobs } from '../../../aem/index.ts'
import { RollbackPoint } from '../../../node/backup/index.ts'
import { plugin as files } from '../../../xfs/index.ts'
import { temporaryDirectory } from '../data/temporary.ts'

const LARGE = 'x'.repeat(2_000_000)

test('undoes what a daemon has changed, and leaves what jobs have written meanwhile', async () => {
  const dataDir = temporaryDirectory()
  const write = (contents: Record<string, string>): void => {
    for (const [name, text] of Object.entries(contents)) {
      mkdirSync(dirname(join(dataDir, name)), { recursive: true })
      writeFileSync(join(dataDir, name), text)
    }
  }
  const read = () => {
    const names = globSync('**', { cwd: dataDir }).filter((name) => statSync(join(dataDir, name)).isFile())
    return Object.fromEntries(names.map((name) => [name, readFileSync(join(dataDir, name), 'utf8')]))
  }
  const before = {
    'layout.json': '5',
    'groups/000005.ldb': 'table',
    'plugins/aem/inputs/job/archive': LARGE,
    'plugins/monitor/history.db': LARGE,
  }
  write({ ...before, 'plugins/aem/units/job/stdout': 'started' })
  const point = new RollbackPoint(dataDir, [jobs, files])
  expect(point.exists).toBe(false)
  await point.save()

  const meanwhile = {
    'plugins/aem/units/job/stdout': 'started, finished',
    'plugins/xfs/store/chunk': 'data',
    'recovered/file': 'unsaved',
    'daemon.log': 'why it failed',
  }
  write({ ...meanwhile, 'layout.json': '6', 'plugins/aem/converted/job': 'new' })
  for (const name of ['groups', 'plugins/aem/inputs']) rmSync(join(dataDir, name), { recursive: true })
  appendFileSync(join(dataDir, 'plugins/monitor/history.db'), 'in place')
  await point.restore()
  await point.restore()
  point.discard()
  expect(read()).toEqual({ ...before, ...meanwhile })
})
