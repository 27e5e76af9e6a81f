import { readFileSync, truncateSync } from 'node:fs'
import { decode } from 'cborg'
import { expect, test } from 'vitest'
import { BackupFinder } from '../../../../aem/service/results/backup-finder.ts'
import { BackupHandover, handoverPart } from '../../../../aem/service/results/backup-handover.ts'
import { BackupStore } from '../../../../aem/service/results/backup-store.ts'
import { RECEIPT_CONTEXT } from '../../../../aem/service/results/receipts.ts'
import type { PeerId } from '../../../../overlay/index.ts'
import { ManualEnv, peerIds } from '../../../overlay/descriptor/manual-env.ts'
import { failFlushes } from '../../data/failing-disk.ts'
import { treeOf } from '../../data/results/tree.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'

const [worker, first, second, third, reader] = peerIds(5) as [PeerId, PeerId, PeerId, PeerId, PeerId]
const JOB = 'a'.repeat(26)
const UNIT = `${JOB}.1.0`
const DATA = Buffer.alloc(1_500_000, 'result')

/** Nodes with real stores. `up` holds those that can be reached, in the order in which they are chosen. */
function setUp() {
  const grid = { up: [first, second, third], wallMs: 0 }
  const roots = new Map([first, second, third, reader].map((id) => [id, temporaryDirectory()]))
  // Each call opens the store again, as after a restart.
  const nodeOf = (self: PeerId) => {
    const store = new BackupStore(roots.get(self)!, { bytesMax: 1e7, keepMs: 1_000, wallMs: () => grid.wallMs })
    const host: any = {
      self,
      runtime: { crypto: new ManualEnv(self).crypto, wallMs: grid.wallMs },
      nodes: { list: () => grid.up.map((id) => ({ id, name: id, state: 'alive', attributes: {} })) },
      groups: { recovery: { isGivenUp: (id: PeerId) => id === worker, retiring: new Set() } },
    }
    const controllers: any = {
      async ask(to: PeerId, _path: string, { body }: { body: Uint8Array }) {
        await nodeOf(to).handover.receive(self, handoverPart(decode(body), 'part'))
        return new Response()
      },
      everyNode: async () => grid.up,
      async askEach(ids: PeerId[], _path: string, read: (response: Response, id: PeerId) => Promise<void>) {
        for (const id of ids) await read(Response.json(await nodeOf(id).finder.listOwn(JOB, worker)), id)
      },
    }
    const finder: BackupFinder = new BackupFinder({ host, controllers, store, likelyHolders: () => [] })
    const handover: BackupHandover = new BackupHandover({ host, controllers, store })
    return { store, finder, handover }
  }
  const backUp = (holder: PeerId, signer: PeerId, data = DATA): Promise<void> => {
    const receipt = new ManualEnv(signer).crypto.sign(RECEIPT_CONTEXT, [JOB, holder])
    const parts = [{ unitId: UNIT, totalBytes: data.length, offset: 0, data, receipt }]
    return nodeOf(holder).store.put(worker, { keepMs: 1_000, parts })
  }
  const leave = async (id: PeerId): Promise<void> => {
    const { handover } = nodeOf(id)
    for (const backup of await handover.listOnlyCopies()) await handover.send(backup)
    grid.up = grid.up.filter((other) => other !== id)
  }
  const isWhole = async (id: PeerId): Promise<boolean> => {
    const { store } = nodeOf(id)
    return readFileSync(store.pathOf((await store.get(worker, UNIT))!)).equals(DATA)
  }
  return { grid, roots, nodeOf, backUp, leave, isWhole }
}

test('results outlive their worker and two holders that leave after it, and expire on time', async () => {
  const { grid, roots, nodeOf, backUp, leave, isWhole } = setUp()
  await backUp(first, worker)
  grid.wallMs = 600
  await leave(first)
  await leave(second)
  expect(await nodeOf(reader).finder.replicaOf(worker, UNIT)).toBe(third)
  expect(await isWhole(third)).toBe(true)
  await expect(leave(third)).rejects.toThrow('no other node is up')
  grid.wallMs = 1_000
  await nodeOf(third).store.sweep()
  expect(treeOf(roots.get(third)!)).toEqual({})
})

test('a node that the worker did not choose cannot hand over a backup', async () => {
  const { nodeOf, backUp, leave } = setUp()
  await backUp(first, first)
  await expect(leave(first)).rejects.toMatchObject({ code: 'DENIED' })
  expect(await nodeOf(reader).finder.replicaOf(worker, UNIT)).toBeUndefined()
})

test('a backup that lacks files does not replace a whole one', async () => {
  const { backUp, leave, isWhole } = setUp()
  await backUp(first, worker, DATA.subarray(0, 10))
  await backUp(second, worker)
  await leave(first)
  expect(await isWhole(second)).toBe(true)
})

test('a node that cannot flush a backup keeps nothing of it, and the next node takes it', async () => {
  const { roots, nodeOf, backUp, leave, isWhole } = setUp()
  await backUp(first, worker)
  failFlushes((path) => path.startsWith(roots.get(second)!))
  await leave(first)
  expect(treeOf(roots.get(second)!)).toEqual({})
  expect(await nodeOf(reader).finder.replicaOf(worker, UNIT)).toBe(third)
  expect(await isWhole(third)).toBe(true)
})

test('a backup that was truncated on its holder is not handed over as a whole one', async () => {
  const { nodeOf, backUp } = setUp()
  await backUp(first, worker)
  const { store, handover } = nodeOf(first)
  const backup = (await store.get(worker, UNIT))!
  truncateSync(store.pathOf(backup), DATA.length - 1)
  await expect(handover.send(backup)).rejects.toMatchObject({ code: 'STORE_FAILED' })
  for (const id of [second, third]) expect(await nodeOf(id).store.get(worker, UNIT)).toBeUndefined()
})
