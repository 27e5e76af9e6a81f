import { existsSync, readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { findCgroups } from '../../../aem/execution/cgroup/index.ts'
import { expect, test } from 'vitest'
import { ForkServer } from '../../../aem/execution/shim/index.ts'
import { orderFor, startLauncher, temporaryDirectory, text } from './fixture.ts'

/** Lease expiry has a resolution of 1 s, and the shell shim checks it every second. */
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

/** Prints from a process with its own session and environment, and says if it ever handles TERM. */
const TICKS = `setsid env -i /bin/sh -c 'while echo tick; do /bin/sleep 0.1; done' & trap 'echo term' TERM; wait`
const POLL = { timeout: 30_000 }

/** Runs a scene under both shims at once, with and without the cgroups that this machine has. */
async function underEachShim(scene: (capabilities: object) => Promise<void>): Promise<void> {
  const [forkServer, { driver: cgroups }] = [await ForkServer.open(), await findCgroups()]
  await Promise.all([{}, { forkServer }, { cgroups }, { forkServer, cgroups }].map(scene))
}

test('a frozen unit survives its daemon, and continues only with a lease and without a suspension', () =>
  underEachShim(async (capabilities) => {
    const first = startLauncher({ capabilities })
    const order = orderFor(TICKS, { frozenMsMax: 120_000, limits: { processesCount: 100 } })
    const { unitId } = order
    await first.launcher.start(order, first.launcher.uptimeMs + SHORT_MS)
    const marker = `${first.launcher.directoryOf(unitId).path}/frozen`
    first.launcher.close()
    await expect.poll(() => existsSync(marker), POLL).toBe(true)
    const next = startLauncher({ capabilities, root: first.root })
    const { launcher } = next
    expect(await launcher.recover()).toMatchObject([{ state: 'running' }])
    await launcher.suspend(unitId)
    const before = text(next, unitId)
    await launcher.resume(unitId)
    await launcher.signal(unitId, 'CONT')
    await sleep(300)
    await launcher.suspend(unitId)
    await launcher.lease(unitId, launcher.uptimeMs + 60_000)
    await sleep(1_500)
    expect(text(next, unitId)).toBe(before)
    await launcher.resume(unitId)
    await expect.poll(() => text(next, unitId) !== before && !existsSync(marker), POLL).toBe(true)

    await launcher.lease(unitId, launcher.uptimeMs)
    await expect.poll(() => existsSync(marker), POLL).toBe(true)
    await launcher.suspend(unitId)
    const last = text(next, unitId)
    await launcher.signal(unitId, 'TERM')
    await launcher.signal(unitId, 'KILL')
    expect(await next.exitOf(unitId)).toEqual({ kind: 'unleased' })
    expect(text(next, unitId)).toBe(last)
  }))

test('frozen time is bounded, and does not count against the time limit', () =>
  underEachShim(async (capabilities) => {
    const started = startLauncher({ capabilities })
    const { launcher, exitOf } = started
    const bounded = orderFor(TICKS, { frozenMsMax: 3_000, limits: { processesCount: 100 } })
    const limited = orderFor('sleep 7; sleep 0.5', {
      frozenMsMax: 120_000,
      limits: { timeMs: 7_000, processesCount: 100 },
    })
    const late = orderFor('true', { frozenMsMax: 120_000 })
    const starting = launcher.start(late, launcher.uptimeMs - 1)
    for (const order of [bounded, limited]) await launcher.start(order, launcher.uptimeMs + SHORT_MS)
    await sleep(8_000)
    for (const { unitId } of [limited, late]) await launcher.lease(unitId, launcher.uptimeMs + 60_000)
    await starting
    for (const { unitId } of [limited, late]) expect(await exitOf(unitId)).toEqual({ kind: 'exited', code: 0 })
    expect(await exitOf(bounded.unitId)).toEqual({ kind: 'unleased' })
    expect(text(started, bounded.unitId)).not.toContain('term')
  }))

test('a unit freezes at its curfew without a daemon, with or without a lease, and continues when it is lifted', async () => {
  const capabilities = { forkServer: await ForkServer.open() }
  const scenes = [false, true].map(async (isLeased) => {
    const first = startLauncher({ capabilities })
    const order = orderFor(TICKS, { frozenMsMax: 120_000, limits: { processesCount: 100 } })
    await first.launcher.start(order, isLeased ? first.launcher.uptimeMs + 600_000 : undefined)
    await expect.poll(() => text(first, order.unitId), POLL).toContain('tick')
    const directory = first.launcher.directoryOf(order.unitId)
    directory.setCurfew(1_000)
    first.launcher.close()
    await expect.poll(() => existsSync(`${directory.path}/frozen`), POLL).toBe(true)

    const next = startLauncher({ capabilities, root: first.root })
    expect(await next.launcher.recover()).toMatchObject([{ state: 'running' }])
    const before = text(next, order.unitId)
    await sleep(1_500)
    expect(text(next, order.unitId)).toBe(before)
    directory.setCurfew(Infinity)
    await expect.poll(() => text(next, order.unitId), POLL).not.toBe(before)
    await next.launcher.signal(order.unitId, 'KILL')
    await next.exitOf(order.unitId)
  })
  await Promise.all(scenes)
})
