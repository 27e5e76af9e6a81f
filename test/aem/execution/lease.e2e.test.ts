import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { ForkServer } from '../../../aem/execution/shim/index.ts'
import { orderFor, startLauncher, temporaryDirectory } from './fixture.ts'

/** Lease expiry has a resolution of 1 s, and shims check it every 3 s. */
const SHORT_MS = 3_000

test('a unit is stopped when its lease expires, even without a daemon, unless the lease is renewed', async () => {
  const started = startLauncher()
  const { launcher, root, exitOf } = started
  const [left, renewed, late] = [orderFor('exec sleep 60'), orderFor('sleep 4; exit 4'), orderFor('touch ran')]
  const untilMs = launcher.uptimeMs + SHORT_MS
  const gone = startLauncher({ root: temporaryDirectory() })
  await Promise.all([gone.launcher.start(left, untilMs), launcher.start(renewed, untilMs)])
  const abandoned = gone.launcher.directoryOf(left.unitId)
  gone.launcher.close()
  await launcher.lease(renewed.unitId, untilMs + 60_000)

  await launcher.start(late, launcher.uptimeMs - 1)
  expect(await exitOf(late.unitId)).toEqual({ kind: 'unleased' })
  expect(readdirSync(launcher.directoryOf(late.unitId).work)).toEqual([])

  expect(await exitOf(renewed.unitId)).toEqual({ kind: 'exited', code: 4 })
  await expect.poll(() => abandoned.readExit()).toBeDefined()
  const next = startLauncher({ root: gone.root })
  expect(await next.launcher.recover()).toMatchObject([{ state: 'exited', exit: { kind: 'unleased' } }])
  expect(readdirSync(root)).toHaveLength(2)
})

test('an expired lease cuts a long grace period short, under either shim', async () => {
  const exits = [{}, { forkServer: await ForkServer.open() }].map(async (capabilities) => {
    const { launcher, exitOf } = startLauncher({ capabilities })
    const order = orderFor('trap "" TERM; sleep 900', { graceMs: 900_000 })
    await launcher.start(order, launcher.uptimeMs + SHORT_MS)
    return exitOf(order.unitId)
  })
  expect(await Promise.all(exits)).toEqual([{ kind: 'unleased' }, { kind: 'unleased' }])
})
