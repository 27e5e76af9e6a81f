import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { temporaryDirectory } from '../execution/fixture.ts'
import { Grid } from './grid.ts'

test.each([
  [{ system: 'abacus' }, 'plugins.aem.batch.system: '],
  [{ system: 'slurm', queue: 'main' }, 'plugins.aem.batch: Unrecognized key: "queue"'],
  [{ system: 'slurm', directory: 'units' }, 'plugins.aem.batch.directory: '],
  ['slurm', 'plugins.aem.batch: '],
  [{}, "plugins.aem.batch.system: no batch system found on the daemon's PATH"],
])('rejects the invalid batch configuration %o', async (batch, message) => {
  const { PATH } = process.env
  process.env['PATH'] = ''
  onTestFinished(() => void (process.env['PATH'] = PATH))
  const grid = new Grid()
  grid.settings = { batch }
  await expect(grid.add(0)).rejects.toMatchObject({
    code: 'CONFIG_MALFORMED',
    message: expect.stringContaining(message),
  })
})

test.each([
  ['while the back end is probed', { batch: 'slurm' }, 'plugins.aem.batch'],
  ['after every part is built', {}, 'ENOTDIR'],
])('a start that fails %s leaves no timer and no open database', async (_when, settings, message) => {
  const [grid, dataDir] = [new Grid(), temporaryDirectory()]
  writeFileSync(join(dataDir, 'saved'), 'a file in the place of a directory')
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers())
  grid.settings = settings
  await expect(grid.add(0, dataDir)).rejects.toThrow(message)
  expect(vi.getTimerCount()).toBe(0)

  vi.useRealTimers()
  rmSync(join(dataDir, 'saved'))
  grid.settings = {}
  const node = await grid.add(0, dataDir)
  expect((await node.fetch('http://roost/aem/jobs')).ok).toBe(true)
})

test.each(['30s', 'for ever'])('a node refuses to start with keep: %s', async (keep) => {
  const grid = new Grid()
  grid.settings = { keep }
  await expect(grid.add(0)).rejects.toMatchObject({ code: 'CONFIG_MALFORMED' })
})
