import { lstatSync, mkdirSync, readdirSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { UnitDirectory } from '../../../aem/execution/unit-directory.ts'
import { orderFor, startLauncher, temporaryDirectory } from './fixture.ts'
import { writeTree } from './layout.ts'

/** A restored sandbox may contain any links that its job created, and the daemon may be root. */

test.runIf(process.getuid!() === 0)("changing a sandbox's owner does not affect link targets", async () => {
  const outside = writeTree(temporaryDirectory(), { shadow: '' })
  const directory = UnitDirectory.create(temporaryDirectory(), orderFor('true'))
  symlinkSync(outside, join(writeTree(directory.work, { 'deep/own': '' }), 'way'))
  // These two names are equal when decoded as UTF-8.
  mkdirSync(Buffer.from(`${directory.work}/\xff`, 'latin1'))
  symlinkSync(outside, join(directory.work, '\ufffd'))
  await directory.changeOwner({ uid: 4_321, gid: 4_321 })
  expect(['deep/own', 'way'].map((name) => lstatSync(join(directory.work, name)).uid)).toEqual([4_321, 4_321])
  expect([outside, join(outside, 'shadow')].map((path) => statSync(path).uid)).toEqual([0, 0])
})

test('the working directory is not created through a link out of the sandbox', async () => {
  const outside = temporaryDirectory()
  const { launcher } = startLauncher({
    restoreCheckpoint: async ({ directory }) => symlinkSync(outside, join(directory.work, 'way')),
  })
  const order = orderFor('true', { workdir: 'way/nologin', saved: { checkpoint: 1, keepers: [] } })
  await expect(launcher.start(order)).rejects.toThrow('leads out of the sandbox')
  expect(readdirSync(outside)).toEqual([])
})
