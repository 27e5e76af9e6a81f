import { existsSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { cpuMsOf, type UnitUsage } from '../../../aem/protocol/index.ts'
import { orderFor, run, startLauncher, text } from './fixture.ts'

/**
 * A program that uses CPU in itself and a child, allocates 80 MiB and writes 24 MiB. It then idles, so that
 * scheduling delays are a small part of its time.
 */
const BUSY = `
  const fs = require('node:fs')
  const held = Buffer.alloc(80 << 20, 1)
  while (process.cpuUsage().user < 1_000_000);
  require('node:child_process').execFileSync(process.execPath, ['-e', 'while (process.cpuUsage().user < 300_000);'])
  fs.writeFileSync('written', held.subarray(0, 24 << 20), { flush: true })
  setTimeout(() => held.length, 4_000)`

describe.runIf(existsSync('/usr/bin/time'))("a unit's usage", () => {
  test('matches time(1) within 5%', async () => {
    const started = startLauncher()
    const order = orderFor(['/usr/bin/time', '-f', '%U %S %e %M %O', process.execPath, '-e', BUSY])
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    const reported = text(started, order.unitId, 'stderr').trim().split(' ').map(Number)
    const [userS, systemS, wallS, memoryKiB, blocks] = reported as [number, number, number, number, number]
    const usage = started.launcher.usageOf(order.unitId) as Required<UnitUsage>
    const shares = {
      cpu: cpuMsOf(usage)! / (1_000 * (userS + systemS)),
      wall: usage.wallMs / (1_000 * wallS),
      written: usage.writtenBytes / (512 * blocks),
    }
    for (const [what, share] of Object.entries(shares))
      expect({ what, share }).toEqual({ what, share: near(share, 0.05) })
    // time(1) reports the largest process, which may be less than the total.
    expect(usage.memoryBytes).toBeGreaterThan(0.95 * 1_024 * memoryKiB)
    expect(usage.processesCount).toBeGreaterThanOrEqual(2)
  })
})

/** Returns an expected value that matches `share` only if it is close to 1. */
function near(share: number, within: number): unknown {
  return Math.abs(share - 1) <= within ? share : expect.closeTo(1)
}
