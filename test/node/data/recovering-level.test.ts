import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openDataDirectory, openLevel } from '../../../node/data/index.ts'
import { failLevel } from '../../support/failing-level.ts'
import { temporaryDirectory } from './temporary.ts'

const VALUE = Uint8Array.of(1)

function useFakeTimeouts(): void {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
}

/** Returns a database whose last write has failed. */
async function torn() {
  useFakeTimeouts()
  const level = await openLevel(temporaryDirectory())
  onTestFinished(() => level.end())
  failLevel('_put')
  await expect(level.put('torn', VALUE)).rejects.toThrow('No space')
  return level
}

test('never writes behind a torn record, even if the retry of an earlier reopening comes due', async () => {
  const level = await torn()
  const logs = (): string[] => readdirSync(level.location).filter((name) => name.endsWith('.log'))
  failLevel('_open')
  const outcomes = await Promise.allSettled([level.put('refused', VALUE), level.put('first', VALUE)])
  expect(outcomes).toMatchObject([{ status: 'rejected' }, { status: 'fulfilled' }])
  failLevel('_put')
  await expect(level.put('torn again', VALUE)).rejects.toThrow('No space')
  const tornLogs = logs()
  await vi.runAllTimersAsync()
  await level.put('second', VALUE)
  expect(logs()).not.toEqual(tornLogs)
  expect(await level.keys().all()).toEqual(['first', 'second'])
})

test('stays closed once it has ended, however many reopenings have failed', async () => {
  const level = await torn()
  failLevel('_open', 3)
  await Promise.allSettled([level.put('one', VALUE), level.put('two', VALUE)])
  vi.runOnlyPendingTimers()
  await level.end()
  expect([level.status, vi.getTimerCount()]).toEqual(['closed', 0])
})

test('a data directory that could not be reopened comes back by itself, with its stores', async () => {
  useFakeTimeouts()
  const data = await openDataDirectory(temporaryDirectory())
  onTestFinished(() => data.close())
  const store = data.store('tickets')
  await store.put('before', VALUE)
  failLevel('_put')
  failLevel('_open')
  await expect(store.put('torn', VALUE)).rejects.toThrow('No space')
  await expect(store.put('refused', VALUE)).rejects.toThrow('failed to open')
  vi.runOnlyPendingTimers()
  await once(store, 'open')
  await store.put('after', VALUE)
  expect(await store.keys().all()).toEqual(['after', 'before'])
})
