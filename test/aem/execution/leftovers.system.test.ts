import { open } from 'node:fs/promises'
import { describe, expect, test } from 'vitest'
import { consolePath } from '../../../aem/execution/exec/console.ts'
import { LEFTOVERS_WARNING, type UnitOrder } from '../../../aem/protocol/index.ts'
import { execIn, orderFor, run, startLauncher, text } from './fixture.ts'
import { forkServer } from './host-capabilities.ts'
import { isolators } from './isolators.ts'

describe.each([
  { name: 'the shell shim', capabilities: {}, fields: {} },
  { name: 'the Perl shim', capabilities: { forkServer }, fields: {} },
  ...isolators.map(({ name, isolator }) => ({
    name,
    capabilities: { forkServer, isolator },
    fields: { isolate: { network: false } },
  })),
])('under $name', ({ capabilities, fields }) => {
  test('processes that outlive the command fail it, and are reported once', async () => {
    const started = startLauncher({ capabilities })
    const orders = ['sleep 300 & exit 0', 'setsid sleep 300 >/dev/null 2>&1 &'].map((one) => orderFor(one, fields))
    const exits = await Promise.all(orders.map((order) => run(started, order)))
    for (const [at, { unitId }] of orders.entries()) {
      expect(exits[at]).toEqual({ kind: 'exited', code: 125 })
      expect(text(started, unitId, 'stderr')).toBe(`roost: ${LEFTOVERS_WARNING}. Among them: sleep\n`)
      expect(started.launcher.warningOf(unitId)).toBe(LEFTOVERS_WARNING)
    }
  })

  test.each<[string, string, Partial<UnitOrder>]>([
    ['a process that the command has stopped', 'sleep 300 & kill $!', {}],
    ['a process that ends soon', 'sleep 1 &', {}],
    ['a key agent', 'ln -s "$(command -v perl)" ssh-agent; ./ssh-agent -e sleep &', {}],
    ['a process that may be killed', 'sleep 300 &', { background: 'kill' }],
    ['the console', 'true', { console: 'pipe' }],
    ['the timer of a signal', 'true', { signal: { name: 'USR1', beforeMs: 1_000, to: 'script' } }],
  ])('%s is not reported', async (_, command, changes) => {
    const started = startLauncher({ capabilities })
    const order = orderFor(command, { ...fields, ...changes })
    await started.launcher.start(order)
    await using _input = order.console && (await open(consolePath(started.launcher.directoryOf(order.unitId)), 'w'))
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 0 })
    expect(text(started, order.unitId, 'stderr')).toBe('')
  })

  test('an open session is not reported', async () => {
    const started = startLauncher({ capabilities })
    const order = orderFor('echo up; until [ -e gate ]; do sleep 0.02; done', fields)
    await started.launcher.start(order)
    await expect.poll(() => text(started, order.unitId), { timeout: 30_000 }).toBe('up\n')
    await execIn(started, order, 'touch gate; sleep 300')
    await started.exitOf(order.unitId)
    expect(text(started, order.unitId, 'stderr')).toBe('')
  })
})
