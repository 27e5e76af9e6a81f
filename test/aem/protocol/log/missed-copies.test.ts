import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { MissedCopies } from '../../../../aem/protocol/log/missed-copies.ts'
import { COPY_RETRY_MS } from '../../../../aem/protocol/log/pending-copies.ts'

/** Returns the missed copies of a log whose standby is alive, but lags. The test may change everything about it. */
function lagging() {
  const runtime = { nowMs: 0 }
  const node = { state: 'alive', sinceMs: 0 }
  const configuration = { voters: [{ peer: 'origin' }], learners: ['standby'], standbys: ['standby'] }
  const group = { configuration, syncedStandbys: [] as string[] }
  const calls: ({ jobIds: readonly string[] } & PromiseWithResolvers<void>)[] = []
  const missed = new MissedCopies({
    host: { self: 'origin', runtime, nodes: { get: () => node }, log: { warn() {} } } as never,
    groupOf: () => group as never,
    copy(_origin, _peer, jobIds) {
      calls.push({ jobIds, ...Promise.withResolvers<void>() })
      return calls.at(-1)!.promise
    },
  })
  missed.add('origin', ['standby'], ['a'])
  const look = async (afterMs = 1_000) => {
    await setImmediate()
    runtime.nowMs += afterMs
    missed.startDue()
    return calls.map(({ jobIds }) => jobIds.join(' '))
  }
  return { missed, node, group, calls, look }
}

test('copies each job once when the standby has caught up, including one that is added during a copy', async () => {
  const { missed, group, calls, look } = lagging()
  expect(await look(3_600_000)).toEqual([])
  group.syncedStandbys = ['standby']
  expect(await look()).toEqual(['a'])
  missed.add('origin', ['standby'], ['b'])
  expect(await look()).toEqual(['a'])
  calls[0]!.resolve()
  expect(await look()).toEqual(['a', 'b'])
  calls[1]!.resolve()
  expect(await look()).toEqual(['a', 'b'])
})

test('repeats a failed copy after a pause', async () => {
  const { group, calls, look } = lagging()
  group.syncedStandbys = ['standby']
  await look()
  calls[0]!.reject(new Error('disk full'))
  expect(await look(COPY_RETRY_MS - 1)).toEqual(['a'])
  expect(await look(1)).toEqual(['a', 'a'])
})

test.each([
  [5_000, ['a']],
  [60_000, []],
])('after the standby was down for %i ms, copies %j', async (downMs, copied) => {
  const { node, group, look } = lagging()
  node.state = 'dead'
  await look(downMs)
  node.state = 'alive'
  group.syncedStandbys = ['standby']
  expect(await look()).toEqual(copied)
})
