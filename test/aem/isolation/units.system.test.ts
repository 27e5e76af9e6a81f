import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { constants } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { wrapForUnit } from '../../../aem/execution/exec/command.ts'
import { traceOf } from '../../../aem/execution/suspension.ts'
import { findProcesses } from '../../../aem/execution/unit-processes.ts'
import { Images } from '../../../aem/execution/images/index.ts'
import { readProcessFile } from '../../../aem/execution/metering/index.ts'
import { systemCall } from '../../../aem/execution/system/index.ts'
import { NodeIsolation } from '../../../aem/service/isolation/index.ts'
import { until } from '../execution/processes.ts'
import {
  execIn,
  NODE,
  orderFor,
  quiet,
  run,
  startLauncher,
  temporaryDirectory,
  text,
  type Started,
} from '../execution/fixture.ts'
import { isolators } from '../execution/isolators.ts'

describe.each(isolators)("with $name, another member's unit", ({ isolator }) => {
  async function start(): Promise<Started> {
    const dataDir = temporaryDirectory()
    const host = { self: NODE, dataDir, config: {}, trust: { user: 'owner' }, log: quiet }
    const images = await Images.open({ root: join(dataDir, 'images'), offered: undefined, isolator })
    const isolation = await NodeIsolation.open(host)
    return startLauncher({ capabilities: isolation.applyTo({ isolator, images }) })
  }

  test('gets the device file of its own GPU only', async () => {
    const started = await start()
    const cards = mkdtempSync('/run/lock/roost-')
    onTestFinished(() => rmSync(cards, { recursive: true }))
    for (const name of ['card0', 'card1']) writeFileSync(join(cards, name), '')
    const order = orderFor(`ls ${cards}`, {
      devices: [{ id: '1', index: 1, vendor: 'amd', selector: '1', files: [join(cards, 'card1')] }],
    })
    await run(started, order)
    expect(text(started, order.unitId)).toBe('card1\n')
  })

  test.each([true, false])('has no kernel keyrings (network: %s)', async (network) => {
    const started = await start()
    // KEYCTL_GET_KEYRING_ID of the process's own keyring.
    const order = orderFor(['perl', '-e', `syscall ${systemCall('keyctl')}, 0, -2, 1; exit $!`], {
      isolate: { network },
    })
    expect(await run(started, order)).toEqual({ kind: 'exited', code: constants.errno.ENOSYS })
  })

  async function startSleeper(started: Started): Promise<ReturnType<typeof orderFor>> {
    const order = orderFor('echo started; sleep 600')
    await started.launcher.start(order)
    onTestFinished(async () => {
      await started.launcher.signal(order.unitId, 'KILL')
      await started.exitOf(order.unitId)
    })
    await until(() => text(started, order.unitId) !== '')
    return order
  }

  test("supplies no helper programs if the daemon's PATH has relative entries", async () => {
    const started = await start()
    vi.stubEnv('PATH', `:.:${process.env['PATH']}`)
    onTestFinished(() => void vi.unstubAllEnvs())
    const order = await startSleeper(started)
    const { work, group } = started.launcher.directoryOf(order.unitId)
    expect(readFileSync(`/proc/${group!.pid}/environ`, 'utf8').split('\0')).toContainEqual(
      expect.stringMatching(/^PATH=\//),
    )
    for (const name of ['stty']) writeFileSync(join(work, name), '#!/bin/sh\necho wrong; exit 1', { mode: 0o755 })
    const terminal = { rows: 24, columns: 80, type: 'dumb' }
    expect(await execIn(started, order, 'echo right', terminal)).toMatchObject({ stdout: 'right\r\n' })
  })

  test('is not entered just because its environment names the sandbox of a session', async () => {
    const started = await start()
    const unit = started.launcher.runningUnit((await startSleeper(started)).unitId)
    const directory = { work: unit.directory.work } as typeof unit.directory
    expect(() => wrapForUnit({ ...unit, directory }, ['true'], { hasTerminal: false })).toThrow('still starting')
  })

  test('is suspended even if its main thread has exited', async () => {
    const started = await start()
    const { launcher } = started
    const order = await startSleeper(started)
    const program = `import ctypes, threading, time
threading.Thread(target=time.sleep, args=[600]).start()
ctypes.CDLL(None).pthread_exit(0)`
    const script = `/usr/bin/python3 -c '${program}' >/dev/null 2>&1 &
until grep -q '^State:.Z' /proc/$!/status; do sleep 0.05; done`
    await execIn(started, order, script)
    await launcher.suspend(order.unitId)
    const pythons = findProcesses(traceOf(launcher.directoryOf(order.unitId))).filter(
      ({ pid }) => readProcessFile(pid, 'comm') === 'python3\n',
    )
    expect(pythons).toHaveLength(1)
    expect(pythons.every(({ isStopped, isUninterruptible }) => isStopped || isUninterruptible)).toBe(true)
  })

  test('cannot pull an image from this machine', async () => {
    let requestsCount = 0
    await using registry = createServer((_, response) => response.end(String(++requestsCount))).listen(0, '127.0.0.1')
    await once(registry, 'listening')
    const container = `docker://127.0.0.1:${(registry.address() as AddressInfo).port}/private@sha256:${'0'.repeat(64)}`
    await expect(run(await start(), orderFor('true', { container }))).rejects.toThrow('which is this machine')
    expect(requestsCount).toBe(0)
  })
})
