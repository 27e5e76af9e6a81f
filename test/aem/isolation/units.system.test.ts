import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { constants } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Images } from '../../../aem/execution/images/index.ts'
import { systemCall } from '../../../aem/execution/system/index.ts'
import { NodeIsolation } from '../../../aem/service/isolation/index.ts'
import {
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
    const isolation = await NodeIsolation.open(host, { isUpgraded: false })
    return startLauncher({ capabilities: isolation.applyTo({ isolator, images }) })
  }

  test('gets the device file of its own GPU only', async () => {
    const started = await start()
    const cards = mkdtempSync('/run/lock/roost-')
    onTestFinished(() => rmSync(cards, { recursive: true }))
    for (const name of ['card0', 'card1']) writeFileSync(join(cards, name), '')
    const order = orderFor(`ls ${cards}`, {
      devices: [{ id: '1', vendor: 'amd', selector: '1', files: [join(cards, 'card1')] }],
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

  test('cannot pull an image from this machine', async () => {
    let requestsCount = 0
    await using registry = createServer((_, response) => response.end(String(++requestsCount))).listen(0, '127.0.0.1')
    await once(registry, 'listening')
    const container = `docker://127.0.0.1:${(registry.address() as AddressInfo).port}/private@sha256:${'0'.repeat(64)}`
    await expect(run(await start(), orderFor('true', { container }))).rejects.toThrow('which is a local address')
    expect(requestsCount).toBe(0)
  })
})
