import { expect, test } from 'vitest'
import { ForkServer } from '../../../aem/execution/shim/index.ts'
import type { UnitOrder } from '../../../aem/protocol/index.ts'
import { orderFor, startLauncher, text } from './fixture.ts'

test('either shim and the warning signal follow a changed time limit', async () => {
  const scenes = [{}, { forkServer: await ForkServer.open() }].map(async (capabilities) => {
    const started = startLauncher({ capabilities })
    const run = async (command: string, fields: Partial<UnitOrder>, limits: UnitOrder['limits']): Promise<string> => {
      const order = orderFor(command, fields)
      await started.launcher.start(order)
      expect(started.launcher.setTimeLimit({ ...order, limits })).toBeUndefined()
      return `${(await started.exitOf(order.unitId)).kind} ${text(started, order.unitId)}`.trim()
    }
    const [short, long] = [{ timeMs: 3_000 }, { timeMs: 900_000 }]
    const signal = { name: 'USR1', beforeMs: 890_000, to: 'script' } as const
    const warned = 'trap "echo warned; exit 0" USR1; sleep 4 & wait; echo quiet; sleep 900 & wait'
    const outcomes = await Promise.all([
      run('sleep 5', { limits: short }, long),
      run('sleep 5', { limits: short }, {}),
      run('sleep 900', { limits: long }, short),
      run('sleep 900', {}, short),
      run(warned, { limits: short, signal }, long),
    ])
    expect(outcomes).toEqual(['exited', 'exited', 'timeout', 'timeout', 'exited quiet\nwarned'])
  })
  await Promise.all(scenes)
})
