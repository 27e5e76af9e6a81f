import { join } from 'node:path'
import { Level } from 'level'
import { expect, onTestFinished, test } from 'vitest'
import { findIsolation } from '../../../aem/execution/isolation/index.ts'
import { Nursery } from '../../../aem/execution/shim/fork-server.ts'
import { beside, orderFor, startLauncher, temporaryDirectory, text } from './fixture.ts'
import { until } from './processes.ts'

const LOOK = 'ls -l /proc/self/fd/; echo seen'

test.each([
  { hasNursery: true, isIsolated: false },
  { hasNursery: true, isIsolated: true },
  { hasNursery: false, isIsolated: false },
  { hasNursery: false, isIsolated: true },
])(
  "neither a unit nor an exec session inherits the daemon's database files: %o",
  async ({ hasNursery, isIsolated }) => {
    const database = new Level(join(temporaryDirectory(), 'database'))
    await database.open()
    const nursery = hasNursery ? await Nursery.open() : undefined
    onTestFinished(async () => {
      nursery?.close()
      await database.close()
    })
    const isolator = isIsolated ? (await findIsolation(temporaryDirectory())).isolator : undefined
    const started = startLauncher({ means: { nursery, isolator } })
    const order = orderFor(`${LOOK}; sleep 60`, isolator && { isolate: { network: false } })
    await started.launcher.start(order)
    await until(() => text(started, order.unitId).endsWith('seen\n'))
    const { said } = await beside(started, order, LOOK)
    await started.launcher.signal(order.unitId, 'KILL')
    await started.exitOf(order.unitId)
    for (const open of [text(started, order.unitId), said]) {
      expect(open).toContain(' 1 -> ')
      expect(open).not.toContain('/database/')
    }
  },
)
