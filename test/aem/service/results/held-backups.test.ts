import { readFileSync, truncateSync, writeFileSync } from 'node:fs'
import { decode } from 'cborg'
import { expect, test } from 'vitest'
import { BackupFinder } from '../../../../aem/service/results/backup-finder.ts'
import { handoverPart, HeldBackups } from '../../../../aem/service/results/held-backups.ts'
import { BackupStore } from '../../../../aem/service/results/backup-store.ts'
import { RECEIPT_CONTEXT, unitSetOf } from '../../../../aem/protocol/index.ts'
import { JournaledElement } from '../../../../aem/execution/runners/journaled-element.ts'
import { BackupFile, packUnit } from '../../../../aem/service/results/backup-file.ts'
import { collect } from '../../../../lib/common/streams/index.ts'
import type { PeerId } from '../../../../overlay/index.ts'
import { ManualEnv, peerIds } from '../../../overlay/descriptor/manual-env.ts'
import { failFlushes } from '../../data/failing-disk.ts'
import { treeOf } from '../../data/results/tree.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'

const [worker, first, second, third, reader] = peerIds(5) as [PeerId, PeerId, PeerId, PeerId, PeerId]
const JOB = 'a'.repeat(26)
const UNIT = `${JOB}.1.0`
const [LOT, UNITS] = [{ jobId: JOB, worker }, unitSetOf([UNIT])]
const OPTIONS = { mayDisplace: false, isMove: true }

/** Packs a unit that wrote one large file. */
async function backupOf(bytesMax: number): Promise<Buffer> {
  const order: any = { unitId: UNIT, jobId: JOB, owner: reader, outputs: [], count: 1 }
  const changes = [{ type: 'file', name: 'model', bytes: 1_500_000, mode: 0o644, mtimeMs: 1 }]
  const record: any = { logBytes: [0, 0], changes, declared: [] }
  const element = new JournaledElement(order, record, Buffer.alloc(1_500_000, 'result'))
  return Buffer.from(
    await collect((await packUnit(order, { journals: { find: () => element } } as never, bytesMax)).chunks()),
  )
}
const [DATA, WITH_GAPS] = [await backupOf(1e7), await backupOf(10)]

/** Nodes with real stores. `up` holds those that can be reached. */
function setUp() {
  const grid = { up: [first, second, third], wallMs: 0 }
  const roots = new Map([first, second, third, reader].map((id) => [id, temporaryDirectory()]))
  // Each call opens the store again, as after a restart.
  const nodeOf = (self: PeerId) => {
    const store = new BackupStore(roots.get(self)!, { bytesMax: 1e7, keepMs: 1_000, wallMs: () => grid.wallMs })
    const host: any = {
      self,
      runtime: { crypto: new ManualEnv(self).crypto, wallMs: grid.wallMs },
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
    const handover: HeldBackups = new HeldBackups({ host, controllers, store, makeRoom: async () => {} })
    const finder: BackupFinder = new BackupFinder({
      host,
      controllers,
      store,
      backups: handover,
      likelyHolders: () => [],
    } as never)
    return { store, finder, handover }
  }
  const backUp = (holder: PeerId, signer: PeerId, data = DATA): Promise<void> => {
    const receipt = new ManualEnv(signer).crypto.sign(RECEIPT_CONTEXT, [JOB, holder])
    const parts = [{ unitId: UNIT, totalBytes: data.length, offset: 0, data, receipt, isWhole: data === DATA }]
    return nodeOf(holder).store.put(worker, { keepMs: 1_000, parts })
  }
  const leave = async (id: PeerId, next: PeerId): Promise<void> => {
    await nodeOf(id).handover.copy(LOT, UNITS, next, OPTIONS)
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
  await leave(first, second)
  await leave(second, third)
  expect(await nodeOf(reader).finder.replicaOf(worker, UNIT)).toBe(third)
  expect(await isWhole(third)).toBe(true)
  grid.wallMs = 1_000
  await nodeOf(third).store.sweep()
  expect(treeOf(roots.get(third)!)).toEqual({})
})

test('a node that the worker did not choose cannot hand over a backup', async () => {
  const { nodeOf, backUp, leave } = setUp()
  await backUp(first, first)
  await expect(leave(first, second)).rejects.toMatchObject({ code: 'DENIED' })
  expect(await nodeOf(reader).finder.replicaOf(worker, UNIT)).toBeUndefined()
})

test('a backup that lacks files is not counted or passed on, and gives way to a whole one', async () => {
  const { nodeOf, backUp, leave, isWhole } = setUp()
  await backUp(first, worker, WITH_GAPS)
  await backUp(second, worker)
  expect((await nodeOf(first).handover.held(LOT, UNITS)).units).toEqual({})
  expect(await nodeOf(first).finder.replicaOf(worker, UNIT)).toBe(second)
  await nodeOf(first).handover.copy(LOT, UNITS, third, OPTIONS)
  expect(await nodeOf(third).store.get(worker, UNIT)).toBeUndefined()
  await leave(second, first)
  expect([await isWhole(first), (await nodeOf(first).handover.held(LOT, UNITS)).units]).toEqual([true, UNITS])
})

test('a node that cannot flush a backup keeps nothing of it', async () => {
  const { nodeOf, backUp, leave } = setUp()
  await backUp(first, worker)
  failFlushes((path) => path.includes(`${UNIT}-`))
  await expect(leave(first, second)).rejects.toMatchObject({ code: 'STORE_FAILED' })
  expect(await nodeOf(second).store.get(worker, UNIT)).toBeUndefined()
})

test('a backup that was truncated on its holder is not handed over as a whole one', async () => {
  const { nodeOf, backUp } = setUp()
  await backUp(first, worker)
  const { store, handover } = nodeOf(first)
  truncateSync(store.pathOf((await store.get(worker, UNIT))!), DATA.length - 1)
  await expect(handover.copy(LOT, UNITS, second, OPTIONS)).rejects.toMatchObject({ code: 'STORE_FAILED' })
  expect(await nodeOf(second).store.get(worker, UNIT)).toBeUndefined()
})

test('a file that has decayed in a backup is never read to its end', async () => {
  const { nodeOf, backUp } = setUp()
  await backUp(first, worker)
  const { store } = nodeOf(first)
  const path = store.pathOf((await store.get(worker, UNIT))!)
  writeFileSync(path, Buffer.from(DATA).fill('x', DATA.length - 1_000_000, DATA.length - 999_999))
  let bytes = 0
  const read = async (): Promise<void> => {
    for await (const chunk of (await BackupFile.open(path)).read('model', 1_500_000)) bytes += chunk.length
  }
  await expect(read()).rejects.toThrow('damaged')
  expect(bytes).toBeLessThan(1_500_000)
})
