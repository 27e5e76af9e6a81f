import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import type { Host, MaintenanceWindow } from '../../../overlay/contract/index.ts'
import { health } from '../../../xfs/commands/health.ts'
import { where } from '../../../xfs/commands/list.ts'
import { showSpace } from '../../../xfs/commands/space.ts'
import { makeVolume } from '../../../xfs/commands/volumes.ts'
import type { ObjectStore } from '../../../xfs/protocol/index.ts'
import type { FileChunks } from '../../../xfs/service/index.ts'
import { storeAttributesOf } from '../../../xfs/service/start.ts'
import { LiveGrid } from '../../support/live-grid.ts'
import { until } from '../../support/machine.ts'

const NOW_MS = 1_000
const INDEFINITE: MaintenanceWindow = { fromMs: NOW_MS, reason: '', movesOut: true }
const STAYS = { FreeStore: 7 }
const LEAVES = { FreeStore: 0, StoreLeaves: true }

test.each([
  ['is drained indefinitely', { window: INDEFINITE }, LEAVES],
  ['has a capacity of 0', { capacityBytes: 0 }, LEAVES],
  ['is drained indefinitely and empty', { window: INDEFINITE, objectsCount: 0 }, { FreeStore: 0, StoreLeaves: false }],
  ['is drained temporarily', { window: { ...INDEFINITE, untilMs: 2 * NOW_MS } }, STAYS],
  ['will be drained', { window: { ...INDEFINITE, fromMs: NOW_MS + 1 } }, STAYS],
  ['is drained and keeps its jobs', { window: { ...INDEFINITE, movesOut: false } }, STAYS],
])('advertises the right store attributes for a node that %s', (_what, given, offer) => {
  const { window, capacityBytes, objectsCount } = { window: undefined, capacityBytes: 10, objectsCount: 1, ...given }
  const host = { maintenance: { windows: () => (window ? [window] : []) }, runtime: { wallMs: NOW_MS } }
  const store = { usage: { freeBytes: 7, objectsCount } }
  expect(storeAttributesOf(host as unknown as Host, store as ObjectStore, capacityBytes)).toEqual(offer)
})

/** Drains nodes indefinitely, and waits until the health report shows no replicas on them. */
async function drain(grid: LiveGrid, numbers: readonly number[]): Promise<void> {
  const [headers, body] = [{ 'content-type': 'application/json' }, JSON.stringify({ movesOut: true })]
  for (const number of numbers) await grid.fetchOf(number)('/maintenance', { method: 'POST', headers, body })
  for (const { number } of await grid.daemons())
    await until('the nodes are known to be draining', async () => {
      const { nodes } = await grid.find(number, 'StoreLeaves =!= undefined', numbers.length)
      return nodes.length === numbers.length
    })
  await until('the draining nodes have no replicas', async () => {
    const [{ leavingCount }] = (await grid.command(1, (context) => health(context, 'home', { now: true }))).volumes
    return leavingCount === 0
  })
}

test('a drained daemon that had sole replicas can be removed once the health report is clear', async () => {
  const grid = await LiveGrid.start(3, () => {}, { members: 1 })
  onTestFinished(() => grid.end())
  const ids = (await grid.daemons()).map(({ id }) => id)
  const storesOf = async (): Promise<string[]> => {
    const { pieces }: FileChunks = await grid.command(1, (context) => where(context, 'home:/file'))
    return pieces.flatMap(({ stores }) => stores)
  }
  await until('all stores are known', async () => (await grid.command(1, showSpace)).stores.length === 3)
  await grid.command(1, (context) => makeVolume(context, 'home', { copies: 1, quorum: 1 }))
  const bytes = randomBytes(4 * 1_048_576)
  await grid.fetchOf(1)('/xfs/files/home/file', { method: 'PUT', body: bytes })
  const [leaving] = await storesOf()
  const number = ids.indexOf(leaving!) + 1
  await drain(grid, [number])
  expect(await storesOf()).not.toContain(leaving)
  await grid.kill(number)
  const reader = number === 1 ? 2 : 1
  // Any command authorises the node, which can then serve unsigned requests.
  await grid.command(reader, (context) => where(context, 'home:/file'))
  const read = await grid.fetchOf(reader)('/xfs/files/home/file')
  expect(bytes.equals(await read.bytes())).toBe(true)
})

test('drained daemons hand over the catalog, which then survives their removal and one more failure', async () => {
  const grid = await LiveGrid.start(5, () => {}, { members: 1 })
  onTestFinished(() => grid.end())
  await until('all stores are known', async () => (await grid.command(1, showSpace)).stores.length === 5)
  await grid.command(1, (context) => makeVolume(context, 'home', {}))
  await grid.fetchOf(1)('/xfs/files/home/file', { method: 'PUT', body: 'kept' })
  await drain(grid, [1, 2])
  for (const number of [1, 2, 3]) await grid.kill(number)
  await grid.command(4, (context) => where(context, 'home:/file'))
  expect(await (await grid.fetchOf(4)('/xfs/files/home/file')).text()).toBe('kept')
})
