import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { DiskQuotas } from '../../../aem/execution/disk-quotas.ts'
import { UnitDirectory } from '../../../aem/execution/unit-directory.ts'
import type { Unit } from '../../../aem/execution/unit.ts'
import { UnlinkedFiles } from '../../../aem/execution/unlinked-files.ts'
import { measureDisk } from '../../../aem/service/lending/disk-limit.ts'
import { orderFor, run, startLauncher, temporaryDirectory } from './fixture.ts'

const MIB = 2 ** 20
const write = (path: string, mebibytes: number): string => `head -c ${mebibytes * MIB} /dev/urandom >"${path}"`
const limits = { diskBytes: 3 * MIB }
const OVER = { kind: 'over-quota', quotaBytes: 3 * MIB }

test('kills a unit whose sandbox and tmp exceed its quota, and remembers why after a restart', async () => {
  const started = startLauncher()
  const order = orderFor(`trap '' TERM; ${write('a', 2)}; sleep 1; ${write('$TMPDIR/b', 2)}; sleep 600`, { limits })
  expect(await run(started, order)).toEqual(OVER)
  started.launcher.close()
  expect(await startLauncher({ root: started.root }).launcher.recover()).toMatchObject([{ exit: OVER }])
})

test('enforces the quota of a recovered unit', async () => {
  const started = startLauncher()
  const order = orderFor(`${write('a', 4)}; sleep 600`, { limits })
  await started.launcher.start(order)
  started.launcher.close()
  const again = startLauncher({ root: started.root })
  await expect.poll(() => started.launcher.directoryOf(order.unitId).group).toBeDefined()
  await again.launcher.recover()
  expect(await again.exitOf(order.unitId)).toEqual(OVER)
})

test.each([
  ['if the job sets none', {}, 3 * MIB],
  ['if the job requests more', { diskBytes: 100 * MIB }, 3 * MIB],
  ['unless the job requests less', { diskBytes: MIB }, MIB],
])("the node's quota applies %s", async (_where, own, quotaBytes) => {
  const started = startLauncher({}, { diskBytesMax: 3 * MIB })
  const exit = await run(started, orderFor(`${write('a', 4)}; sleep 600`, { limits: own }))
  expect(exit).toEqual({ kind: 'over-quota', quotaBytes })
})

test('counts long output, but not the start of each stream', async () => {
  const started = startLauncher({}, { outputBytesMax: 4 * MIB })
  const print = (mebibytes: number): string => `yes | head -c ${mebibytes * MIB}`
  const fitting = orderFor(`${print(6)}; ${print(4)} >&2; sleep 1`, { limits })
  expect(await run(started, fitting)).toEqual({ kind: 'exited', code: 0 })
  expect(await run(started, orderFor(`${print(8)}; sleep 600`, { limits }))).toEqual(OVER)
})

test('finishes a slow measurement and does not start it twice', async () => {
  const directory = UnitDirectory.create(temporaryDirectory(), orderFor('true'))
  writeFileSync(join(directory.work, 'a'), randomBytes(4 * MIB))
  const unit = { state: 'running', order: { limits }, directory } as Unit
  const slow = temporaryDirectory()
  const [gate, runs] = [join(slow, 'gate'), join(slow, 'runs')]
  const du = `#!/bin/sh\necho >>${runs}\nuntil [ -e ${gate} ]; do sleep 0.02; done\nPATH='${process.env['PATH']}' exec du "$@"`
  writeFileSync(join(slow, 'du'), du, { mode: 0o755 })
  vi.stubEnv('PATH', `${slow}:${process.env['PATH']}`)
  onTestFinished(() => void vi.unstubAllEnvs())
  const quotas = new DiskQuotas({ outputBytesMax: MIB }, 1)
  const beyond = Promise.withResolvers<Unit>()
  await quotas.sample([unit], beyond.resolve)
  await quotas.sample([unit], beyond.resolve)
  writeFileSync(gate, '')
  expect(await beyond.promise).toBe(unit)
  expect(readFileSync(runs, 'utf8')).toBe('\n')
})

test('counts files that are open but unlinked', async () => {
  const script = `exec 3>a 4>"$TMPDIR/b"; rm a "$TMPDIR/b"; for fd in 3 4; do head -c ${2 * MIB} /dev/urandom >&$fd; done`
  expect(await run(startLauncher(), orderFor(`${script}; sleep 20`, { limits }))).toEqual(OVER)
})

test('counts an unlinked file once, and not if it has another name or is in memory', async () => {
  const started = startLauncher()
  const unlinked = (fd: number, path: string, mebibytes: number): string =>
    `exec ${fd}>"${path}"; rm "${path}"; head -c ${mebibytes * MIB} /dev/urandom >&${fd}`
  const script = [
    unlinked(3, 'a', 2),
    'exec 4>&3',
    'touch b; ln b c',
    unlinked(5, 'b', 4),
    unlinked(6, '/dev/shm/roost-$$', 8),
  ]
  const order = orderFor(`${script.join('; ')}; sleep 600 & touch ready; wait`)
  await started.launcher.start(order)
  const directory = started.launcher.directoryOf(order.unitId)
  await expect.poll(() => existsSync(join(directory.work, 'ready'))).toBe(true)
  const bytes = await new UnlinkedFiles([directory]).bytesOf(directory)
  const dependencies = { dataDir: dirname(dirname(directory.path)) } as never
  const [without, counted] = [
    await measureDisk(dependencies, Infinity),
    await measureDisk(dependencies, Infinity, [directory]),
  ]
  await started.launcher.signal(order.unitId, 'KILL')
  await started.exitOf(order.unitId)
  expect(Math.round(bytes / MIB)).toBe(2)
  expect(Math.round((counted.totalBytes - without.totalBytes) / MIB)).toBe(2)
})

test('does not count holes, hard links or link targets', async () => {
  const started = startLauncher()
  const frugal = orderFor(`${write('a', 2)}; ln a b; ln -s /usr c; truncate -s 1G d; sleep 600`, { limits })
  await started.launcher.start(frugal)
  // Units are measured in order, so the first has been checked when the second is killed.
  expect(await run(started, orderFor(`sleep 1; ${write('a', 4)}; sleep 600`, { limits }))).toEqual(OVER)
  await started.launcher.signal(frugal.unitId, 'KILL')
  expect(await started.exitOf(frugal.unitId)).toEqual({ kind: 'signalled', signal: 'KILL' })
})
