import { existsSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { UnitDirectory } from '../../../aem/execution/index.ts'
import { cpuMsOf, type UnitOrder } from '../../../aem/protocol/index.ts'
import { orderFor, run, startLauncher, temporaryDirectory, type Started } from './fixture.ts'
import { allCapabilities } from './host-capabilities.ts'
import { stateOf, until } from './processes.ts'

const MIB = 1024 * 1024

const STRAY = { STRAY: `trap '' TERM HUP; echo $$ >stray; while :; do sleep 1; done` }

/** Returns an order for two cores, so that the unit gets a cgroup if one is available. */
const twoCoreOrder = (command: UnitOrder['run'], changes: Partial<UnitOrder> = {}): UnitOrder =>
  orderFor(command, { cores: 2, ...changes })

const directoryOf = (started: Started, unitId: string): UnitDirectory => started.launcher.directoryOf(unitId)
const output = (started: Started, unitId: string): string =>
  readFileSync(directoryOf(started, unitId).stream('stdout'), 'utf8')

describe.each(allCapabilities)('process tracking with $name', ({ capabilities }) => {
  test("reports the command's exit status", async () => {
    const started = startLauncher({ capabilities })
    expect(await run(started, twoCoreOrder('exit 7'))).toEqual({ kind: 'exited', code: 7 })
    expect(await run(started, twoCoreOrder('kill -9 $$'))).toEqual({ kind: 'signalled', signal: 'KILL' })
    for (const command of ['kill $$', 'kill 0'])
      expect(await run(started, twoCoreOrder(command))).toEqual({ kind: 'signalled', signal: 'TERM' })
    expect(await run(started, twoCoreOrder('sleep 30', { limits: { timeMs: 100 } }))).toEqual({ kind: 'timeout' })
  })

  test('distinguishes exit 137 from SIGKILL, except under the shell shim', async () => {
    const exit = capabilities.forkServer ? { kind: 'exited', code: 137 } : { kind: 'signalled', signal: 'KILL' }
    expect(await run(startLauncher({ capabilities }), twoCoreOrder('exit 137'))).toEqual(exit)
  })

  test('kills a leftover daemon that has its own session and ignores TERM', async () => {
    const started = startLauncher({ capabilities })
    // Double-fork into a new session, so that the process is orphaned.
    const order = twoCoreOrder('(setsid sh -c "$STRAY" &) ; while [ ! -s stray ]; do sleep 0.01; done', { env: STRAY })
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 125 })
    const pid = Number(readFileSync(join(directoryOf(started, order.unitId).work, 'stray'), 'utf8'))
    expect(pid).toBeGreaterThan(1)
    expect(stateOf(pid)).toBeUndefined()
  })

  test('kills 100 leftover processes', async () => {
    const started = startLauncher({ capabilities })
    const order = twoCoreOrder(
      'i=0; while [ $i -lt 100 ]; do setsid sleep 300 & echo $! >>strays; i=$((i + 1)); done; sleep 0.1',
    )
    await run(started, order)
    const pids = readFileSync(join(directoryOf(started, order.unitId).work, 'strays'), 'utf8')
      .trim()
      .split('\n')
    expect(pids).toHaveLength(100)
    for (const pid of pids) expect(stateOf(Number(pid))).toBeUndefined()
  })

  test('finds leftover processes even if another one has just died', async () => {
    const started = startLauncher({ capabilities })
    // The second sleep dies with the unit's group, so the scan sees a dead process after the live one.
    const order = twoCoreOrder('setsid sleep 300 & echo $! >stray; sleep 0.2; sleep 300 & exit 129')
    for (let round = 0; round < 5; round++) {
      const again = { ...order, unitId: `${order.unitId}${round}` }
      await run(started, again)
      const pid = Number(readFileSync(join(directoryOf(started, again.unitId).work, 'stray'), 'utf8'))
      expect(stateOf(pid)).toBeUndefined()
    }
  })

  test("kills a unit's processes in any session if its shim is killed", async () => {
    const started = startLauncher({ capabilities })
    const order = twoCoreOrder('setsid sleep 300 & echo $! >stray; sleep 300')
    await started.launcher.start(order)
    const directory = directoryOf(started, order.unitId)
    const file = join(directory.work, 'stray')
    await until(() => existsSync(file) && readFileSync(file, 'utf8').endsWith('\n'))
    process.kill(directory.shim!.pid, 'SIGKILL')
    expect(await started.exitOf(order.unitId)).toMatchObject({ kind: 'vanished' })
    await until(() => stateOf(Number(readFileSync(file, 'utf8'))) === undefined)
  })

  describe.each([
    { does: 'dies', trap: '-', exit: { kind: 'signalled', signal: 'TERM' } },
    { does: 'saves and exits with 0', trap: '"exit 0"', exit: { kind: 'exited', code: 0 } },
    { does: 'fails', trap: '"exit 1"', exit: { kind: 'exited', code: 1 } },
  ])('a unit that $does on TERM', ({ trap, exit }) => {
    async function begin(): Promise<{ started: Started; unitId: string; directory: UnitDirectory }> {
      const started = startLauncher({ capabilities })
      const order = twoCoreOrder(`trap ${trap} TERM; (echo go; exec sleep 300) & wait`)
      await started.launcher.start(order)
      await until(() => output(started, order.unitId) !== '')
      return { started, unitId: order.unitId, directory: directoryOf(started, order.unitId) }
    }

    test.each([true, false])('vanishes in a shutdown (daemon running: %s)', async (isDaemonRunning) => {
      const { started, unitId, directory } = await begin()
      if (!isDaemonRunning) started.launcher.close()
      for (const pid of [directory.shim!.pid, -directory.group!.pid]) process.kill(pid, 'SIGTERM')
      const vanished = { kind: 'vanished', reason: expect.stringContaining('shutdown') }
      if (isDaemonRunning) expect(await started.exitOf(unitId)).toEqual(vanished)
      await until(() => directory.readExit() !== undefined)
      const again = startLauncher({ capabilities, root: started.root })
      expect(await again.launcher.recover()).toMatchObject([{ state: 'exited', exit: vanished }])
    })

    test('keeps its exit status if the daemon sends the signal', async () => {
      const { started, unitId } = await begin()
      await started.launcher.signal(unitId, 'TERM')
      expect(await started.exitOf(unitId)).toEqual(exit)
    })

    if (capabilities.forkServer)
      test('keeps its exit status long after a TERM to its shim alone', async () => {
        const { started, unitId, directory } = await begin()
        process.kill(directory.shim!.pid, 'SIGTERM')
        await until(() => directory.interruptedAtMs !== undefined)
        const hourAgo = new Date(Date.now() - 3_600_000)
        utimesSync(join(directory.path, 'interrupted'), hourAgo, hourAgo)
        await started.launcher.signal(unitId, 'TERM')
        expect(await started.exitOf(unitId)).toEqual(exit)
      })
  })

  test('a unit that exits with a checkpoint in a shutdown keeps that status', async () => {
    const started = startLauncher({ capabilities })
    const order = twoCoreOrder('trap "exit 85" TERM; (echo go; exec sleep 300) & wait', { checkpoint: {} })
    await started.launcher.start(order)
    await until(() => output(started, order.unitId) !== '')
    const { shim, group } = directoryOf(started, order.unitId)
    for (const pid of [shim!.pid, -group!.pid]) process.kill(pid, 'SIGTERM')
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 85 })
  })

  test('pauses a suspended unit and its time limit', async () => {
    const started = startLauncher({ capabilities })
    // Long enough to suspend the unit in time, even on an emulated machine.
    const limits = { timeMs: 3_000 }
    const order = twoCoreOrder('setsid sh -c "while :; do echo x; sleep 0.02; done" & wait', { limits })
    await started.launcher.start(order)
    await until(() => output(started, order.unitId) !== '')
    await started.launcher.suspend(order.unitId)
    expect(started.launcher.isSuspended(order.unitId)).toBe(true)
    const before = output(started, order.unitId)
    // Wait past the limit, so that the shim checks it during the suspension.
    await new Promise((resolve) => setTimeout(resolve, limits.timeMs + 300))
    expect(output(started, order.unitId)).toBe(before)
    await started.launcher.suspend(order.unitId)
    await started.launcher.resume(order.unitId)
    expect(started.launcher.isSuspended(order.unitId)).toBe(false)
    await until(() => output(started, order.unitId).length > before.length)
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'timeout' })
  })

  test('a suspended unit can be killed', async () => {
    const started = startLauncher({ capabilities })
    const order = twoCoreOrder('sleep 300')
    await started.launcher.start(order)
    await started.launcher.suspend(order.unitId)
    await started.launcher.signal(order.unitId, 'KILL')
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'signalled', signal: 'KILL' })
  })

  test('a unit stays suspended across a daemon restart and can be resumed', async () => {
    const root = join(temporaryDirectory(), 'units')
    const first = startLauncher({ capabilities, root })
    const gate = join(temporaryDirectory(), 'gate')
    const order = twoCoreOrder(`while [ ! -e ${gate} ]; do sleep 0.02; done; exit 9`)
    await first.launcher.start(order)
    await first.launcher.suspend(order.unitId)
    first.launcher.close()
    const second = startLauncher({ capabilities, root })
    expect(await second.launcher.recover()).toMatchObject([{ state: 'running' }])
    expect(second.launcher.isSuspended(order.unitId)).toBe(true)
    writeFileSync(gate, '')
    await second.launcher.resume(order.unitId)
    expect(await second.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 9 })
  })

  test('ignores suspend and resume for ended or unknown units', async () => {
    const started = startLauncher({ capabilities })
    const order = twoCoreOrder('true')
    await run(started, order)
    for (const unitId of [order.unitId, twoCoreOrder('true').unitId]) {
      await started.launcher.suspend(unitId)
      await started.launcher.resume(unitId)
      expect(started.launcher.isSuspended(unitId)).toBe(false)
    }
  })
})

describe.each(allCapabilities.filter(({ capabilities }) => capabilities.cgroups || capabilities.forkServer))(
  'orphan tracking with $name',
  ({ capabilities }) => {
    test('kills a leftover daemon with a new session and an empty environment', async () => {
      const started = startLauncher({ capabilities })
      const order = twoCoreOrder('(setsid env -i sh -c "$STRAY" &) ; while [ ! -s stray ]; do sleep 0.01; done', {
        env: STRAY,
      })
      await run(started, order)
      const pid = Number(readFileSync(join(directoryOf(started, order.unitId).work, 'stray'), 'utf8'))
      expect(stateOf(pid)).toBeUndefined()
    })
  },
)

describe.each(allCapabilities.filter(({ capabilities }) => capabilities.cgroups))(
  'accounting with $name',
  ({ capabilities }) => {
    test('counts the CPU time of all processes and removes the cgroup', async () => {
      const started = startLauncher({ capabilities })
      const order = twoCoreOrder('(i=0; while [ $i -lt 100000 ]; do i=$((i + 1)); done) & wait')
      await run(started, order)
      const directory = directoryOf(started, order.unitId)
      const groups = Object.values(directory.readCgroup()!.directories)
      expect(groups.length).toBeGreaterThan(0)
      expect(cpuMsOf(started.launcher.usageOf(order.unitId)!)).toBeGreaterThan(1)
      await started.launcher.forget(order.unitId)
      for (const group of groups) expect(existsSync(group)).toBe(false)
    })
  },
)

describe.each(allCapabilities.filter(({ capabilities }) => capabilities.cgroups?.features.has('memory')))(
  'memory limits with $name',
  ({ capabilities }) => {
    test('distinguishes running out of memory from being killed', async () => {
      const started = startLauncher({ capabilities })
      const greedy = `exec perl -e '$a = "x" x (200 * 1024 * 1024); sleep 1'`
      const limits = { memoryBytes: 32 * MIB }
      expect(await run(started, twoCoreOrder(greedy, { limits }))).toEqual({
        kind: 'oom',
        reason: 'it reached its memory limit of 32MiB',
      })
      expect(await run(started, twoCoreOrder(`(${greedy}); true`, { limits }))).toEqual({
        kind: 'oom',
        reason: 'it reached its memory limit of 32MiB',
      })
      expect(await run(started, twoCoreOrder(greedy))).toEqual({ kind: 'exited', code: 0 })
      expect(await run(started, twoCoreOrder('kill -9 $$', { limits }))).toEqual({ kind: 'signalled', signal: 'KILL' })
    })

    test('limits the total memory of all processes', async () => {
      const started = startLauncher({ capabilities })
      const one = `perl -e '$a = "x" x (20 * 1024 * 1024); sleep 300'`
      const order = twoCoreOrder(['bash', '-c', `${one} & ${one} & ${one} & wait -n; exit 3`], {
        limits: { memoryBytes: 48 * MIB, timeMs: 10_000 },
      })
      expect(await run(started, order)).toEqual({ kind: 'oom', reason: 'it reached its memory limit of 48MiB' })
    })
  },
)

describe.each(allCapabilities.filter(({ capabilities }) => capabilities.cgroups?.features.has('processes')))(
  'process limits with $name',
  ({ capabilities }) => {
    test('a unit gets no more processes than its limit', async () => {
      const started = startLauncher({ capabilities })
      const order = twoCoreOrder('i=0; while [ $i -lt 50 ]; do sleep 5 & i=$((i + 1)); done; echo all', {
        limits: { processesCount: 10 },
      })
      const exit = await run(started, order)
      expect(exit).not.toEqual({ kind: 'exited', code: 0 })
      expect(output(started, order.unitId)).toBe('')
    })
  },
)

test('a one-core unit without limits gets no cgroup', async () => {
  const { capabilities } = allCapabilities[0]!
  const started = startLauncher({ capabilities })
  const order = orderFor('true')
  await run(started, order)
  expect(directoryOf(started, order.unitId).readCgroup()).toBeUndefined()
})
