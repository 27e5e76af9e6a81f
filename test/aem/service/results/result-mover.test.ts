import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { decode } from 'cborg'
import { expect, onTestFinished, test } from 'vitest'
import { damagedResults } from '../../../../aem/execution/results/damage.ts'
import { JournaledElement } from '../../../../aem/execution/runners/journaled-element.ts'
import { BackupFinder } from '../../../../aem/service/results/backup-finder.ts'
import { BackupHandover, handoverPart } from '../../../../aem/service/results/backup-handover.ts'
import { BackupSender } from '../../../../aem/service/results/backup-sender.ts'
import { BackupStore } from '../../../../aem/service/results/backup-store.ts'
import { RECEIPT_CONTEXT } from '../../../../aem/service/results/receipts.ts'
import { ResultMover } from '../../../../aem/service/results/result-mover.ts'
import { RoostError, type PeerId } from '../../../../overlay/index.ts'
import { ManualEnv, peerIds } from '../../../overlay/descriptor/manual-env.ts'
import { failCalls, failFlushes } from '../../data/failing-disk.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'

const ids = peerIds(5) as PeerId[]
const [worker, ...others] = ids as [PeerId, ...PeerId[]]
const JOB = 'a'.repeat(26)
const UNIT = `${JOB}.1.0`

/** Nodes with real stores, of which those in `full` have no room. `worker` has the log of one finished unit. */
function setUp(full: readonly PeerId[] = []) {
  const grid = { up: ids, running: [] as string[] }
  const order = { unitId: UNIT, jobId: JOB, controller: others[0], owner: others[0], outputs: [], count: 1 }
  const record = { logBytes: [3, 0], changes: [], declared: [] }
  const element = new JournaledElement(order as never, record as never, Buffer.from('out'))
  const create = (self: PeerId) => {
    const dataDir = temporaryDirectory()
    if (self === worker) mkdirSync(join(dataDir, 'units', UNIT), { recursive: true })
    const bytesMax = full.includes(self) ? 0 : 1e7
    const store = new BackupStore(join(dataDir, 'backups'), { bytesMax, keepMs: 1_000, wallMs: () => 0 })
    const host: any = {
      ...{ self, dataDir, log: { warn() {} }, runtime: { crypto: new ManualEnv(self).crypto, wallMs: 0 } },
      nodes: { list: () => grid.up.map((id) => ({ id, name: id, state: 'alive', attributes: {} })), get() {} },
      groups: {},
    }
    const controllers: any = {
      async ask(to: PeerId, path: string, { body }: { body: Uint8Array }) {
        // These nodes cannot read from each other, so backups are pushed in parts.
        if (path === '/result-backups/offer') throw new RoostError('TRANSFER_FAILED', 'cannot fetch the backup')
        const [peer, message] = [nodes.get(to)!, decode(body)]
        if (path === '/result-backups') await peer.store.put(self, message)
        else if (path === '/result-backups/only') await peer.store.markOnlyCopies(self, message.unitIds)
        else await peer.handover.receive(self, handoverPart(message, 'part'))
        return new Response()
      },
      everyNode: async () => grid.up,
      async askEach(asked: PeerId[], _path: string, read: (response: Response, id: PeerId) => Promise<void>) {
        for (const id of asked) await read(Response.json(await nodes.get(id)!.finder.listOwn(JOB, worker)), id)
      },
    }
    const launcher: any = {
      orderOf: (id: string) => (id === UNIT ? order : {}),
      journals: { unitsIn: () => [UNIT], find: () => element },
    }
    const finder = new BackupFinder({ host, controllers, store, likelyHolders: () => [] })
    const handover = new BackupHandover({ host, controllers, store })
    const sender = new BackupSender({ host, controllers, keepMs: 1_000 } as never)
    onTestFinished(() => sender.stop())
    const running = (): string[] => grid.running
    const mover = new ResultMover({ host, controllers, launcher, sender, finder, handover, running })
    return { store, finder, handover, mover }
  }
  const nodes: Map<PeerId, Parts> = new Map(ids.map((id) => [id, create(id)]))
  const move = async (id: PeerId): Promise<void> => {
    const { mover } = nodes.get(id)!
    while ((await mover.move({ isDryRun: false })).pendingCount > 0) await setImmediate()
    expect(await mover.move({ isDryRun: false })).toEqual({ pendingCount: 0, losses: [], orphans: [] })
  }
  const leave = async (id: PeerId): Promise<void> => {
    await move(id)
    grid.up = grid.up.filter((other) => other !== id)
  }
  /** Lists the nodes that are up and protect a copy. */
  const holders = async (): Promise<PeerId[]> => {
    const held = await Promise.all(grid.up.map((id) => nodes.get(id)!.handover.listOnlyCopies()))
    return grid.up.filter((_, at) => held[at]!.length > 0)
  }
  return { grid, nodes, element, move, leave, holders }
}

interface Parts {
  readonly store: BackupStore
  readonly finder: BackupFinder
  readonly handover: BackupHandover
  readonly mover: ResultMover
}

test('results have two protected copies after their worker has left, and after a holder has', async () => {
  const { grid, nodes, leave, holders } = setUp()
  await leave(worker)
  expect(await holders()).toHaveLength(2)
  await leave((await holders())[0]!)
  const [up, pair] = [grid.up, await holders()]
  expect(pair).toHaveLength(2)
  const { finder } = nodes.get(up.find((id) => !pair.includes(id))!)!
  for (const [off, on] of [pair, pair.toReversed()]) {
    grid.up = up.filter((id) => id !== off)
    finder.forget()
    expect(await finder.replicaOf(worker, UNIT)).toBe(on)
  }
})

test('one copy is enough to leave', async () => {
  const { leave, holders } = setUp(others.slice(1))
  await leave(worker)
  expect(await holders()).toEqual([others[0]])
})

test('second copies wait until no unit is left that needs room for its first', async () => {
  const { grid, move, holders } = setUp()
  grid.running = [`${'b'.repeat(26)}.1.0`]
  await move(worker)
  expect(await holders()).toHaveLength(1)
  grid.running = []
  await move(worker)
  expect(await holders()).toHaveLength(2)
})

test('damaged results do not keep their worker from leaving if they have a backup', async () => {
  const { nodes, element, move, holders } = setUp()
  const part = { unitId: UNIT, totalBytes: 1, offset: 0, data: Buffer.from('x') }
  const receipt = new ManualEnv(worker).crypto.sign(RECEIPT_CONTEXT, [JOB, others[0]!])
  await nodes.get(others[0]!)!.store.put(worker, { keepMs: 1_000, parts: [{ ...part, receipt }] })
  element.entries = () => Promise.reject(damagedResults('its list of results is unreadable'))
  await move(worker)
  expect(await holders()).toEqual([others[0]])
})

test('a revocation names the results that no remaining node has, unless their owner is revoked too', async () => {
  const { nodes, leave, holders } = setUp()
  const lostOn = (id: PeerId, ...revoked: PeerId[]) =>
    nodes.get(id)!.mover.describeOnlyCopies(new Set([id, ...revoked]))
  const named = [expect.stringContaining(`only copy of results of ${JOB};`)]
  expect(await lostOn(worker)).toEqual(named)
  expect(await lostOn(worker, others[0]!)).toEqual([])
  await leave(worker)
  expect(await lostOn(worker)).toEqual([])
  const [one, other] = (await holders()) as [PeerId, PeerId]
  expect(await lostOn(one)).toEqual([])
  expect(await lostOn(one, other)).toEqual(named)
})

test.for([
  ['no node has room', 'DISK_FULL', () => failCalls('appendFileSync', 'ENOSPC')],
  ['their holder cannot flush them', 'STORE_FAILED', () => failFlushes()],
] as const)('results are not released for deletion while %s', async ([, code, fail]) => {
  const { nodes, holders } = setUp()
  const { mover, finder } = nodes.get(worker)!
  const fault = fail()
  await expect(mover.handOver(UNIT)).rejects.toMatchObject({ code })
  expect(await holders()).toEqual([])
  fault.repair()
  finder.forget()
  await mover.handOver(UNIT)
  expect(await holders()).toHaveLength(1)
})

test('results that cannot be read are not released for deletion, and count as lost in a revocation', async () => {
  const { nodes, element, holders } = setUp()
  const { mover } = nodes.get(worker)!
  element.entries = () => Promise.reject(new RoostError('STORE_FAILED', 'the disk failed'))
  await expect(mover.handOver(UNIT)).rejects.toMatchObject({ code: 'STORE_FAILED' })
  expect(await holders()).toEqual([])
  expect(await mover.describeOnlyCopies(new Set([worker]))).toEqual([expect.stringContaining(JOB)])
})

function backUp(store: BackupStore, holder: PeerId, text: string): Promise<void> {
  const receipt = new ManualEnv(worker).crypto.sign(RECEIPT_CONTEXT, [JOB, holder])
  const part = { unitId: UNIT, totalBytes: text.length, offset: 0, data: Buffer.from(text), receipt }
  return store.put(worker, { keepMs: 1_000, parts: [part] })
}

test('an earlier backup of some results does not stand in for a whole one that its holder has lost', async () => {
  const { nodes, holders } = setUp()
  const [{ mover }, { store }] = [nodes.get(worker)!, nodes.get(others[0]!)!]
  await backUp(store, others[0]!, 'x')
  store.put = () => Promise.reject(new RoostError('DISK_FULL', 'not enough space'))
  const fault = failFlushes()
  await expect(mover.handOver(UNIT)).rejects.toMatchObject({ code: 'STORE_FAILED' })
  fault.repair()
  expect(await mover.describeOnlyCopies(new Set([worker]))).toEqual([expect.stringContaining(JOB)])
  await mover.handOver(UNIT)
  expect(await holders()).toEqual([others[1]])
})

test('a leaving holder reports a backup that the next one has lost, although a smaller one remains', async () => {
  const { nodes } = setUp()
  const [small, leaving] = others as [PeerId, PeerId]
  await backUp(nodes.get(small)!.store, small, 'x')
  const { store, mover } = nodes.get(leaving)!
  await backUp(store, leaving, 'whole')
  await store.markOnlyCopies(worker, [UNIT])
  // Whichever node is chosen acknowledges the backup, and then has none but its earlier one.
  for (const { handover } of nodes.values()) handover.receive = async () => {}
  while ((await mover.move({ isDryRun: false })).pendingCount > 0) await setImmediate()
  expect((await mover.move({ isDryRun: false })).orphans).toEqual([expect.stringContaining(JOB)])
})
