import { join } from 'node:path'
import { Level } from 'level'
import { expect, onTestFinished, test } from 'vitest'
import { findIsolation } from '../../../aem/execution/isolation/index.ts'
import { ForkServer } from '../../../aem/execution/shim/fork-server.ts'
import { execIn, orderFor, startLauncher, temporaryDirectory, text } from './fixture.ts'
import { until } from './processes.ts'

const LOOK = 'ls -l /proc/self/fd/; echo seen'

test.each([
  { hasForkServer: true, isIsolated: false },
  { hasForkServer: true, isIsolated: true },
  { hasForkServer: false, isIsolated: false },
  { hasForkServer: false, isIsolated: true },
])(
  "neither a unit nor an exec session inherits the daemon's database files: %o",
  async ({ hasForkServer, isIsolated }) => {
    const database = new Level(join(temporaryDirectory(), 'database'))
    await database.open()
    const forkServer = hasForkServer ? await ForkServer.open() : undefined
    onTestFinished(async () => {
      forkServer?.close()
      await database.close()
    })
    const isolator = isIsolated ? (await findIsolation(temporaryDirectory())).isolator : undefined
    const started = startLauncher({ capabilities: { forkServer, isolator } })
    const order = orderFor(`${LOOK}; sleep 60`, isolator && { isolate: { network: false } })
    await started.launcher.start(order)
    await until(() => text(started, order.unitId).endsWith('seen\n'))
    const { stdout } = await execIn(started, order, LOOK)
    await started.launcher.signal(order.unitId, 'KILL')
    await started.exitOf(order.unitId)
    for (const open of [text(started, order.unitId), stdout]) {
      expect(open).toContain(' 1 -> ')
      expect(open).not.toContain('/database/')
    }
  },
)
