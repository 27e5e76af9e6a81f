import { existsSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { cpuMsOf, type UnitUsage } from '../../../aem/protocol/index.ts'
import { orderFor, run, startLauncher, text } from './fixture.ts'

/** It keeps a processor busy, in a child too, holds 80 MiB, and writes 24 MiB to the disk. */
const BUSY = `
  const fs = require('node:fs')
  const held = Buffer.alloc(80 << 20, 1)
  while (process.cpuUsage().user < 400_000);
  require('node:child_process').execFileSync(process.execPath, ['-e', 'while (process.cpuUsage().user < 300_000);'])
  fs.writeFileSync('written', held.subarray(0, 24 << 20), { flush: true })`

describe.runIf(existsSync('/usr/bin/time'))('what a unit has used', () => {
  test('is what time(1) says of it, within a few per cent', async () => {
    const started = startLauncher()
    const order = orderFor(['/usr/bin/time', '-f', '%U %S %e %M %O', process.execPath, '-e', BUSY])
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    const told = text(started, order.unitId, 'stderr').trim().split(' ').map(Number)
    const [userS, systemS, wallS, memoryKiB, blocks] = told as [number, number, number, number, number]
    const usage = started.launcher.usageOf(order.unitId) as Required<UnitUsage>
    const shares = {
      cpu: cpuMsOf(usage)! / (1_000 * (userS + systemS)),
      wall: usage.wallMs / (1_000 * wallS),
      written: usage.writtenBytes / (512 * blocks),
    }
    for (const [what, share] of Object.entries(shares))
      expect({ what, share }).toEqual({ what, share: near(share, 0.05) })
    // Several processes at once may have more than the largest of them, which is what time(1) tells.
    expect(usage.memoryBytes).toBeGreaterThan(0.95 * 1_024 * memoryKiB)
    expect(usage.processesCount).toBeGreaterThanOrEqual(2)
  })
})

/** The share itself, where it is as good as 1. */
function near(share: number, within: number): unknown {
  return Math.abs(share - 1) <= within ? share : expect.closeTo(1)
}
