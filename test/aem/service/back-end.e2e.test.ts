import { expect, onTestFinished, test } from 'vitest'
import { openBackEnd } from '../../../aem/service/back-end.ts'
import type { NodeIsolation } from '../../../aem/service/isolation/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import { quiet, temporaryDirectory } from '../execution/fixture.ts'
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
  const host = { log: quiet, dataDir: temporaryDirectory(), config: { batch } } as unknown as Host
  const dependencies = { fetchInput: () => Promise.reject(new Error('none')), onExit: () => undefined }
  // The configuration is rejected before isolation is consulted.
  await expect(openBackEnd(host, {} as NodeIsolation, dependencies)).rejects.toMatchObject({
    code: 'CONFIG_MALFORMED',
    message: expect.stringContaining(message),
  })
})

test.each(['30s', 'for ever'])('a node refuses to start with keep: %s', async (keep) => {
  const grid = new Grid()
  grid.settings = { keep }
  await expect(grid.add(0)).rejects.toMatchObject({ code: 'CONFIG_MALFORMED' })
})
