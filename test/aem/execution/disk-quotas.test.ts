import { expect, test } from 'vitest'
import { orderFor, run, startLauncher } from './fixture.ts'

const MIB = 2 ** 20
const write = (path: string, mebibytes: number): string => `head -c ${mebibytes * MIB} /dev/urandom >"${path}"`
const limits = { diskBytes: 3 * MIB }
const OVER = { kind: 'over-quota', quotaBytes: 3 * MIB }

test('a unit whose sandbox and tmp together outgrow its quota is killed, and that is still known after a restart', async () => {
  const started = startLauncher()
  const order = orderFor(`trap '' TERM; ${write('a', 2)}; sleep 1; ${write('$TMPDIR/b', 2)}; sleep 600`, { limits })
  expect(await run(started, order)).toEqual(OVER)
  started.launcher.close()
  expect(await startLauncher({ root: started.root }).launcher.recover()).toMatchObject([{ exit: OVER }])
})

test('a unit that ran on without the daemon is held to its quota again', async () => {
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
  ['where its job has none', {}, 3 * MIB],
  ['where its job wants more', { diskBytes: 100 * MIB }, 3 * MIB],
  ['unless its job wants less', { diskBytes: MIB }, MIB],
])('the quota of the node holds %s', async (_where, own, quotaBytes) => {
  const started = startLauncher({}, { diskBytesMax: 3 * MIB })
  const exit = await run(started, orderFor(`${write('a', 4)}; sleep 600`, { limits: own }))
  expect(exit).toEqual({ kind: 'over-quota', quotaBytes })
})

test('holes, second names of a file and what links lead to take nothing', async () => {
  const started = startLauncher()
  const frugal = orderFor(`${write('a', 2)}; ln a b; ln -s /usr c; truncate -s 1G d; sleep 600`, { limits })
  await started.launcher.start(frugal)
  // Units are looked at in turn.
  expect(await run(started, orderFor(`sleep 1; ${write('a', 4)}; sleep 600`, { limits }))).toEqual(OVER)
  await started.launcher.signal(frugal.unitId, 'KILL')
  expect(await started.exitOf(frugal.unitId)).toEqual({ kind: 'signalled', signal: 'KILL' })
})
