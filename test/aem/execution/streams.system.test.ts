import { execFileSync } from 'node:child_process'
import { readFileSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { ForkServer } from '../../../aem/execution/shim/fork-server.ts'
import { canMount } from '../../support/mount.ts'
import { orderFor, run, startLauncher, temporaryDirectory } from './fixture.ts'

const forkServer = await ForkServer.open()
if (!forkServer) console.warn('Perl or subreapers are not available: output pipes are not tested')
afterAll(() => forkServer?.close())

describe.runIf(forkServer)("a unit's output", () => {
  test('is kept if the unit reopens its streams', async () => {
    const started = startLauncher({ capabilities: { forkServer } })
    const order = orderFor('echo one; echo two >/dev/stdout; echo three >&2; echo four >/dev/stderr')
    await run(started, order)
    const directory = started.launcher.directoryOf(order.unitId)
    expect(readFileSync(directory.stream('stdout'), 'utf8')).toBe('one\ntwo\n')
    expect(readFileSync(directory.stream('stderr'), 'utf8')).toBe('three\nfour\n')
  })

  test('is complete at exit, even if a leftover process holds the pipe', async () => {
    const started = startLauncher({ capabilities: { forkServer } })
    const order = orderFor('setsid sleep 1000 & head -c 20000000 /dev/zero')
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 125 })
    expect(statSync(started.launcher.directoryOf(order.unitId).stream('stdout')).size).toBe(20_000_000)
  })

  test('does not delay the time limit', async () => {
    const order = orderFor('while :; do echo; done', { limits: { timeMs: 300 } })
    expect(await run(startLauncher({ capabilities: { forkServer } }), order)).toEqual({ kind: 'timeout' })
  })

  test('does not delay the time limit if the unit reads its own pipe', async () => {
    const order = orderFor('cat </dev/stdout >/dev/null & for i in $(seq 3000); do echo; done; sleep 30', {
      limits: { timeMs: 500 },
    })
    expect(await run(startLauncher({ capabilities: { forkServer } }), order)).toEqual({ kind: 'timeout' })
  })

  test.runIf(canMount()).each([
    ['blocking the unit', 600_000],
    ['delaying the exit', 250_000],
  ])('waits while the disk is full, %s', async (_what, bytes) => {
    const disk = temporaryDirectory()
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', disk])
    onTestFinished(() => void execFileSync('umount', ['-l', disk]))
    writeFileSync(join(disk, 'ballast'), Buffer.alloc(800_000))
    const started = startLauncher({ root: join(disk, 'units'), capabilities: { forkServer } })
    const order = orderFor(`head -c ${bytes} /dev/zero`)
    await started.launcher.start(order)
    await expect.poll(() => statfsSync(disk).bavail, { timeout: 20_000 }).toBe(0)
    rmSync(join(disk, 'ballast'))
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 0 })
    expect(statSync(started.launcher.directoryOf(order.unitId).stream('stdout')).size).toBe(bytes)
  })
})
