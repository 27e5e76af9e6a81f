import { randomUUID } from 'node:crypto'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { OomKills } from '../../../aem/execution/cgroup/index.ts'
import { explainKernelKill } from '../../../aem/execution/kernel-kills.ts'
import type { UnitExit } from '../../../aem/protocol/index.ts'
import { orderFor, run, startLauncher, temporaryDirectory } from './fixture.ts'
import { forkServer } from './host-capabilities.ts'
import { isolators } from './isolators.ts'

const MIB = 1024 ** 2
const OUT_OF_MEMORY = { kind: 'oom', reason: expect.stringMatching(/^it used .*, and its memory limit is 100MiB$/) }

describe.each([{ name: 'no isolation', isolator: undefined }, ...isolators])(
  'a memory limit without cgroups, with $name',
  ({ isolator }) => {
    async function runPython(...lines: string[]): Promise<{ exit: UnitExit; peakBytes: number | undefined }> {
      const file = `/dev/shm/roost-test-${randomUUID()}`
      onTestFinished(() => rmSync(file, { force: true }))
      const program = ['import mmap, os, time', `M = 1 << 20; shm = open("${file}", "w+b", 0)`, ...lines].join('\n')
      const started = startLauncher({ capabilities: isolator ? { isolator, forkServer } : {} })
      const order = orderFor(['/usr/bin/python3', '-c', program], {
        limits: { memoryBytes: 100 * MIB },
        ...(isolator && { isolate: { network: false } }),
      })
      return { exit: await run(started, order), peakBytes: started.launcher.usageOf(order.unitId)?.memoryBytes }
    }

    test('ignores reservations, and counts forked and mapped pages once', async () => {
      const { exit, peakBytes } = await runPython(
        'reserved = mmap.mmap(-1, 1000 * M, mmap.MAP_PRIVATE); data = b"x" * (30 * M)',
        'shm.truncate(40 * M); mapped = mmap.mmap(shm.fileno(), 0); os.fork(); os.fork()',
        'for _ in range(40): mapped.write(b"x" * M)',
        'time.sleep(2)',
      )
      expect(exit).toEqual({ kind: 'exited', code: 0 })
      expect(peakBytes).toBeLessThan(100 * MIB)
    })

    test.each([
      ['all processes together', 'os.fork(); os.fork(); data = b"x" * (30 * M)'],
      ['files in /dev/shm', 'for _ in range(110): shm.write(b"x" * M)'],
    ])('covers %s', async (_, line) => {
      const { exit, peakBytes } = await runPython(line, 'time.sleep(100)')
      expect(exit).toEqual(OUT_OF_MEMORY)
      expect(peakBytes).toBeGreaterThan(100 * MIB)
    })
  },
)

test('a kill is attributed to the kernel only after its counter has risen', () => {
  const file = join(temporaryDirectory(), 'vmstat')
  const oomKills = new OomKills(file)
  const explain = (code: number): UnitExit =>
    explainKernelKill({ kind: 'exited', code }, { order: orderFor('true'), cgroup: undefined }, oomKills)
  writeFileSync(file, 'oom_kill 3\n')
  expect(explain(137)).toEqual({ kind: 'exited', code: 137 })
  writeFileSync(file, 'oom_kill 4\n')
  expect(explain(137)).toMatchObject({ signal: 'KILL', reason: expect.stringContaining('out of memory') })
  expect(explain(1)).toEqual({ kind: 'exited', code: 1 })
})
