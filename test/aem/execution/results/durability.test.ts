import { mkdirSync, truncateSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { expect, test } from 'vitest'
import { isFlushed } from '../../../../aem/execution/results/damage.ts'
import {
  flushUnit,
  recordBaseline,
  SandboxResults,
  sealResults,
  Selector,
} from '../../../../aem/execution/results/index.ts'
import { UnitDirectory } from '../../../../aem/execution/unit-directory.ts'
import { LocalUnitApi } from '../../../../aem/service/api/local-units.ts'
import { Flusher } from '../../../../lib/common/disk/index.ts'
import { orderFor, startLauncher, temporaryDirectory } from '../fixture.ts'
import { writeTree } from '../layout.ts'

const DAMAGED = { code: 'UNIT_NOT_FOUND', message: expect.stringContaining('damaged') }

/** Returns a sealed unit that has exited with 0 after writing these files beside its input. */
async function endedUnit(files: Record<string, string>) {
  const [root, order] = [join(temporaryDirectory(), 'units'), orderFor('true')]
  mkdirSync(root)
  const directory = UnitDirectory.create(root, order)
  writeTree(directory.work, { input: 'input' })
  await recordBaseline(directory)
  writeTree(directory.work, files)
  directory.markExited(0)
  await sealResults(directory)
  const reboot = (): void => writeFileSync(join(directory.path, 'order'), JSON.stringify({ bootId: 'another', order }))
  const list = async (paths?: string[]) => [
    ...(await new SandboxResults(order, directory).entries(paths && new Selector({ paths }))),
  ]
  const flush = (flusher: Pick<Flusher, 'flush'> = new Flusher()) => flushUnit(order, directory, flusher as Flusher)
  const recover = async () => (await startLauncher({ root }).launcher.recover())[0]?.exit
  return { order, directory, reboot, list, flush, recover }
}

test('a unit is marked only after its results, logs, records and their directories are flushed', async () => {
  const { directory, flush } = await endedUnit({ 'a/b/out': 'out' })
  writeFileSync(directory.stream('stdout'), 'log')
  const flushed: string[] = []
  await flush({
    async flush(paths) {
      for (const path of paths) flushed.push(relative(directory.path, path))
      expect(isFlushed(directory)).toBe(false)
    },
  })
  expect(new Set(flushed)).toEqual(
    new Set(['..', '', 'order', 'exit', 'results', 'stdout', 'work', 'work/a', 'work/a/b', 'work/a/b/out']),
  )
  expect(isFlushed(directory)).toBe(true)
})

test('a unit that wrote nothing is not flushed, and its list may be lost', async () => {
  const { directory, flush, reboot, list } = await endedUnit({})
  await flush({ flush: () => expect.unreachable() })
  reboot()
  truncateSync(join(directory.path, 'results'))
  expect(await list()).toEqual([])
})

test('a unit that its shim has synced is trusted until the machine restarts with its files half changed', async () => {
  const [synced, adopted] = [await endedUnit({ out: 'out' }), await endedUnit({ out: 'out' })]
  writeFileSync(join(synced.directory.path, 'synced'), '')
  writeFileSync(join(adopted.directory.path, 'synced'), 'another')
  for (const unit of [synced, adopted]) unit.reboot()
  expect([await synced.recover(), await adopted.recover()]).toMatchObject([{ kind: 'exited' }, { kind: 'vanished' }])
  await synced.flush()
  expect(isFlushed(synced.directory)).toBe(true)
})

test('after a reboot, an exit counts only if the unit was flushed before it', async () => {
  const [flushed, failed] = [await endedUnit({ out: 'out' }), await endedUnit({ out: 'out' })]
  await flushed.flush()
  await expect(failed.flush({ flush: () => Promise.reject(new Error('EIO')) })).rejects.toThrow('EIO')
  expect(await failed.recover()).toEqual({ kind: 'exited', code: 0 })
  for (const unit of [flushed, failed]) unit.reboot()
  await failed.flush()
  expect([await flushed.recover(), await failed.recover()]).toMatchObject([{ kind: 'exited' }, { kind: 'vanished' }])
})

test('a file that is shorter than its list says is an error, unless others are selected', async () => {
  const { directory, reboot, list } = await endedUnit({ short: 'out', whole: 'out' })
  reboot()
  expect(await list()).toHaveLength(2)
  truncateSync(join(directory.work, 'short'), 1)
  await expect(list()).rejects.toMatchObject(DAMAGED)
  expect(await list(['whole'])).toContainEqual(expect.objectContaining({ name: 'whole' }))
})

test('an unreadable list is an error, and so is an empty log beside it', async () => {
  const { order, directory, reboot, list } = await endedUnit({ out: 'out' })
  reboot()
  truncateSync(join(directory.path, 'results'))
  await expect(list()).rejects.toMatchObject(DAMAGED)
  const launcher = { orderOf: () => order, directoryOf: () => directory }
  const api = new LocalUnitApi({ launcher, readers: { require() {} } } as never)
  const query = { stream: 'stdout', from: 0, follow: false } as const
  await expect(api.unitOutput(order.unitId, query, new AbortController() as never)).rejects.toMatchObject(DAMAGED)
})
