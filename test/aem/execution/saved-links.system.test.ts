import { copyFileSync, lstatSync, mkdirSync, readdirSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { packSandbox } from '../../../aem/execution/staging/sandbox-archive.ts'
import { UnitDirectory } from '../../../aem/execution/unit-directory.ts'
import { orderFor, startLauncher, temporaryDirectory } from './fixture.ts'
import { writeTree } from './layout.ts'

/** A sandbox that was saved has whatever links its job has made, and is put back by a daemon that may be root. */

test.runIf(process.getuid!() === 0)('what a link leads to is not given to the user of a unit', async () => {
  const outside = writeTree(temporaryDirectory(), { shadow: '' })
  const directory = UnitDirectory.create(temporaryDirectory(), orderFor('true'))
  symlinkSync(outside, join(writeTree(directory.work, { 'deep/own': '' }), 'way'))
  // As text, the two have one name.
  mkdirSync(Buffer.from(`${directory.work}/\xff`, 'latin1'))
  symlinkSync(outside, join(directory.work, '\ufffd'))
  await directory.give({ uid: 4_321, gid: 4_321 })
  expect(['deep/own', 'way'].map((name) => lstatSync(join(directory.work, name)).uid)).toEqual([4_321, 4_321])
  expect([outside, join(outside, 'shadow')].map((path) => statSync(path).uid)).toEqual([0, 0])
})

test('no workdir is made through a link that leads out', async () => {
  const [outside, saved, archive] = [temporaryDirectory(), temporaryDirectory(), join(temporaryDirectory(), 'saved')]
  symlinkSync(outside, join(saved, 'way'))
  const packed = await packSandbox(saved, archive, undefined)
  const { launcher } = startLauncher({ fetchSaved: async (_order, path) => copyFileSync(archive, path) })
  const order = orderFor('true', { workdir: 'way/nologin', saved: { ...packed, checkpoint: 1 } as never })
  await expect(launcher.start(order)).rejects.toThrow('leads out of the sandbox')
  expect(readdirSync(outside)).toEqual([])
})
