import { describe, expect, test, vi } from 'vitest'
import { FAILURES_PER_MINUTE_MAX } from '../../../overlay/audit/recorder.ts'
import { pick, RoostError, type AuditQuery } from '../../../overlay/index.ts'
import { SEED } from '../../support/seed.ts'
import { ALICE, AuditGrid, BOB, type GridOptions } from './audit-grid.ts'

async function start(options: Partial<GridOptions> = {}): Promise<AuditGrid> {
  const grid = new AuditGrid({ owners: 'abc', ...options })
  await grid.sim.run(10_000)
  return grid
}

const FOUR = ['job-0', 'job-1', 'job-2', 'job-3']

/** Returns a grid whose first node has one chain of four batches. */
async function withChain(options?: Partial<GridOptions>): Promise<AuditGrid> {
  const grid = await start(options)
  for (const object of FOUR) await grid.record(0, { object })
  return grid
}

describe('a search', () => {
  test('filters the records of all nodes, and shows each once', async () => {
    const grid = await start()
    await grid.record(0, { object: 'one', via: 'socket' })
    await grid.record(1, { object: 'two', action: 'job.cancel', result: 'DENIED', from: grid.ids[0] })
    await grid.record(2, { object: BOB, action: 'vo.revoke', member: ALICE, result: 'CONFLICT', detail: 'Größe' }, 1)
    const { atMs } = (await grid.search(0)).entries[1]!
    const cases: [Partial<AuditQuery>, string[]][] = [
      [{}, ['one', 'two', BOB]],
      [{ count: 2 }, ['two', BOB]],
      [{ member: BOB }, ['one', 'two']],
      [{ node: grid.ids[0]! }, ['one', 'two']],
      [{ action: 'job' }, ['one', 'two']],
      [{ action: 'cancel' }, ['two']],
      [{ action: 'jo' }, []],
      [{ object: 'bob' }, [BOB]],
      [{ result: 'denied' }, ['two']],
      [{ result: 'failed' }, ['two', BOB]],
      [{ sinceMs: atMs, untilMs: atMs }, ['two']],
      [{ text: 'größe' }, [BOB]],
      [{ isDirect: true }, ['one']],
    ]
    for (const [query, objects] of cases) expect(await grid.objects(0, query), JSON.stringify(query)).toEqual(objects)
  })

  test.each([
    ['short', ''],
    ['long', 'é'.repeat(400)],
  ])('shows each of the %s objects that share records as an event of its own', async (_, padding) => {
    const grid = await start({ owners: 'ab' })
    const all = Array.from({ length: 600 }, (_, at) => ({ object: `v:/${at}.${padding}`, detail: `sizeBytes=${at}` }))
    await grid.record(0, { ...all[0], others: [...all.slice(1), { object: 'bare' }] })
    expect(await grid.objects(1)).toEqual([...all.map(({ object }) => object), 'bare'])
    expect((await grid.search(1, { object: 'v:/7.' })).entries).toMatchObject([{ ...all[7], member: BOB }])
    expect((await grid.search(1, { object: 'bare' })).entries[0]).not.toHaveProperty('detail')
    expect((await grid.verify(1)).chains).toMatchObject([{ recordsCount: 601 }])
  })

  test('pages through more records than fit in a message', async () => {
    const grid = await start({ owners: 'ab' })
    for (let count = 0; count < 200; count++) await grid.record(0, { object: `${count}`, detail: 'é'.repeat(900) }, 1)
    expect(await grid.objects(1)).toEqual(Array.from({ length: 200 }, (_, count) => `${count}`))
    await grid.sim.run(2_000)
    expect(grid.holdersOf('"199"')).toEqual([0, 1])
  })

  test("gives a member nothing of others' chains, whatever the asking node sends", async () => {
    const grid = await start({ owners: 'abcd' })
    await grid.record(0, { object: 'private', member: ALICE })
    const chain = `${grid.ids[0]}.${ALICE}.job`
    grid.crash(0)
    const [holder, other] = grid.holdersOf('private') as [number, number]
    const ask = (request: object): Promise<unknown> =>
      grid.sim.runTask(() => grid.envs[other]!.call(grid.ids[holder]!, request, { timeoutMs: 1_000 }), 2_000)
    expect(await grid.objects(other, { member: ALICE }, BOB)).toEqual([])
    expect((await grid.verify(other, BOB)).chains).toEqual([])
    expect(await ask({ type: 'read', proof: BOB, chain, index: 0 })).toEqual({ type: 'batches', lines: [] })
    expect(await ask({ type: 'copy', chain, lines: [] })).toEqual({ type: 'copied', next: 1 })
    const forged = [...grid.disks[other]!.files.values()][0]!.trim().replace('"index":0', '"index":1')
    expect(await ask({ type: 'copy', chain, lines: [forged] })).toEqual({ type: 'copied', next: 1 })
  })

  test('asks the nodes of all cells', async () => {
    const grid = await start({ owners: 'a'.repeat(18), knownCount: 1 })
    await grid.record(17, { object: 'far' }, 1)
    expect(await grid.search(0)).toMatchObject({ entries: [{ object: 'far' }], unanswered: [] })
    expect(await grid.objects(0, { node: grid.ids[17]! })).toEqual(['far'])
  })

  test('uses the copies of a node that is gone, and names it', async () => {
    const grid = await withChain()
    grid.crash(0)
    expect(await grid.objects(1)).toEqual(FOUR)
    expect((await grid.search(1)).unanswered).toEqual([{ id: grid.ids[0], reason: 'it is down' }])
  })
})

describe('verification', () => {
  test.each<[string, object, (lines: string[]) => string[]]>([
    ['an edit', { kind: 'edited', from: 1, to: 1 }, (lines) => lines.map((line) => line.replace('job-1', 'job-9'))],
    ['a deleted batch', { kind: 'gap', from: 1, to: 2 }, (lines) => lines.toSpliced(1, 2)],
    ['a deleted start', { kind: 'gap', from: 0, to: 0 }, (lines) => lines.slice(1)],
    ['a deleted end', { kind: 'truncated', from: 2, to: 3 }, (lines) => lines.slice(0, 2)],
    ['a deleted chain', { kind: 'truncated', from: 0, to: 3 }, () => []],
  ])('finds %s, and searches are not affected', async (_name, fault, change) => {
    const grid = await withChain()
    expect(await grid.verify(1, BOB)).toMatchObject({ faults: [], chains: [{ recordsCount: 4 }] })
    grid.disks[0]!.edit(change)
    await grid.restart(0)
    expect((await grid.verify(1, BOB)).faults).toMatchObject([{ ...fault, holder: grid.ids[0] }])
    expect(await grid.objects(1)).toEqual(FOUR)
  })

  test('finds a chain that its node has rewritten with its own key', async () => {
    const grid = await withChain()
    grid.disks[0]!.edit((lines) => lines.slice(0, 3))
    await grid.restart(0)
    await grid.record(0, { object: 'harmless' })
    expect((await grid.verify(1)).faults).toMatchObject([{ kind: 'fork', from: 3 }])
    await grid.record(0, { object: 'later' })
    expect((await grid.verify(1)).faults).toContainEqual(expect.objectContaining({ kind: 'fork', from: 3 }))
    expect(await grid.objects(1)).toEqual([...FOUR, 'harmless', 'later'])
  })

  test('blames a replica for its own edits', async () => {
    const grid = await withChain()
    grid.disks[2]!.edit((lines) => lines.map((line) => line.replace('job-3', 'job-9')))
    expect((await grid.verify(0)).faults).toMatchObject([{ kind: 'edited', holder: grid.ids[2] }])
  })

  test('accepts torn writes, and loses no record to them', async () => {
    const grid = await withChain()
    const disk = grid.disks[0]!
    disk.isFull = true
    await grid.record(0, { object: 'torn' })
    disk.isFull = false
    disk.pending += '\n{"id":"cut sh'
    await grid.restart(0)
    await grid.record(0, { object: 'next' })
    expect(await grid.objects(1)).toEqual([...FOUR, 'torn', 'next'])
    expect((await grid.verify(1)).faults).toEqual([])
  })

  test('a record that neither the journal nor a segment takes is written and copied once there is space', async () => {
    const grid = await withChain()
    const disk = grid.disks[0]!
    using _ = vi.spyOn(disk.journal, 'append').mockImplementationOnce(() => {
      throw new RoostError('DISK_FULL', 'the journal is full')
    })
    disk.isFull = true
    await grid.record(0, { object: 'delayed' })
    expect(grid.errors).toMatchObject([{ message: 'the journal is full' }, { message: 'the disk is full' }])
    disk.isFull = false
    await grid.sim.run(60_000)
    expect(grid.holdersOf('delayed')).toEqual([0, 1, 2])
    expect((await grid.verify(1)).faults).toEqual([])
  })
})

describe('retention', () => {
  const limits = { ownBytesMax: 40_000, copiesBytesMax: 60_000, segmentBytes: 2_000 }

  test('lets a flood displace only its own kind of records, on every node', async () => {
    const grid = await start({ limits })
    await grid.record(1, { object: 'kept-elsewhere' })
    await grid.record(0, { object: 'kept-alice', member: ALICE })
    await grid.record(0, { object: 'kept-bob', action: 'vo.invite' })
    for (let count = 0; count < 150; count++) await grid.record(0, { object: `flood-${count}.`, result: 'DENIED' })
    for (const text of ['kept-elsewhere', 'kept-alice', 'kept-bob', 'flood-149.'])
      expect(grid.holdersOf(text)).toEqual([0, 1, 2])
    expect(grid.holdersOf('flood-0.')).toEqual([])
    expect((await grid.verify(1)).faults).toEqual([])
  })

  test("counts excess failures, but still records other members'", async () => {
    const grid = await start()
    for (let count = 0; count < FAILURES_PER_MINUTE_MAX + 30; count++) await grid.record(0, { result: 'DENIED' }, 1)
    await grid.record(0, { member: ALICE, object: 'hers', result: 'DENIED' })
    expect((await grid.search(0, { count: 2 })).entries).toMatchObject([
      { object: 'hers' },
      { action: 'audit.skip', member: BOB, detail: expect.stringMatching(/^30 more/) },
    ])
  })
})

describe('replication', () => {
  test('prefers other owners, and then sends nothing', async () => {
    const grid = await withChain({ owners: 'aaaaaabc' })
    expect(grid.holdersOf('job-3')).toEqual([0, 6, 7])
    const { sent } = grid.sim.counts
    await grid.sim.run(3_600_000)
    expect(grid.sim.counts.sent).toBe(sent)
  })

  /** Kills daemons just after they record, and destroys 7 of 10 machines. Returns the records with under 3 copies. */
  async function underReplicated(options: Partial<GridOptions>): Promise<string[]> {
    const grid = await start({ owners: 'aabbccddee', lossShare: 0.05, ...options })
    const up = new Set(grid.ids.keys())
    const objects: string[] = []
    while (up.size > 3) {
      for (const at of up) await grid.record(at, { object: (objects[objects.length] = `<${objects.length}>`) }, 10)
      await grid.restart(pick([...up], grid.sim.rng)!)
      await grid.sim.run(300_000)
      const lost = pick([...up], grid.sim.rng)!
      up.delete(lost)
      grid.crash(lost)
    }
    await grid.sim.run(600_000)
    expect(grid.errors).toEqual([])
    expect((await grid.verify([...up][0]!)).faults).toEqual([])
    return objects.filter((object) => grid.holdersOf(object).length < 3)
  }

  test.each([1, 2, SEED])('keeps 3 copies of every record through crashes and losses (seed %i)', async (seed) => {
    expect(await underReplicated({ seed })).toEqual([])
  })

  test.each(['ignores failures', 'loses the journal'] as const)('detects a node that %s', async (bug) => {
    expect(await underReplicated({ bug, lossShare: 0 })).not.toEqual([])
  })
})

test.each([true, false])(
  'a node that went back in time verifies only if it was marked as restored (%s)',
  async (isMarked) => {
    const grid = new AuditGrid({ owners: 'abc' })
    const { files } = grid.disks[0]!
    await grid.record(0, { object: 'before' })
    const backup = new Map(files)
    for (const action of ['job.submit', 'job.cancel', 'fs.put']) await grid.record(0, { action, object: 'between' })
    files.clear()
    for (const [name, text] of backup) files.set(name, text)
    if (isMarked) grid.restoredAtMs[0] = Math.floor(grid.envs[0]!.wallMs)
    await grid.restart(0)
    await grid.record(0, { object: 'after' }, 10_000)
    expect((await grid.verify(1)).faults.length === 0).toBe(isMarked)
  },
)
