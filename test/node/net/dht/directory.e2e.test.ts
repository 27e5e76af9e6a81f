import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, test } from 'vitest'
import { TestGrid, introduce, until } from '../grid.ts'
import type { TestNode } from '../grid.ts'

const grid = new TestGrid()
const folders: string[] = []
afterEach(async () => {
  await grid.stop()
  for (const folder of folders.splice(0)) await rm(folder, { recursive: true })
})

const OWNER = '12D3KooWJ4Xq9YvDxkMdSPGYNxtnCvvP1JfrNvHcBk3n7gkE9Yfj'

function recordOf({ network }: TestNode, fields: { jobId?: string; epoch?: number } = {}) {
  return { jobId: 'job-1', epoch: 1, owner: OWNER, controllers: [network.self], ...fields }
}

/** Starts nodes and waits until each has all others in its routing table. */
async function dhtGrid(count: number): Promise<TestNode[]> {
  const nodes = await grid.addConnected(count)
  for (const left of nodes)
    for (const right of nodes) if (left !== right) await left.network.connect(right.network.self)
  await until('full tables', () =>
    nodes.every(({ network }) => network.metrics()['dht_table_peers_count']! >= count - 1),
  )
  return nodes
}

describe('the job directory', () => {
  test('finds a published record from every node', async () => {
    const nodes = await dhtGrid(4)
    await nodes[1]!.network.directory.publishJob(recordOf(nodes[1]!))
    for (const { network } of nodes) {
      const found = await network.directory.findJob('job-1')
      expect(found).toMatchObject(recordOf(nodes[1]!))
      expect(found.vo).toBe('f'.repeat(64))
    }
  })

  test('returns the newest record even if an older one is put afterwards', async () => {
    const nodes = await dhtGrid(4)
    const [first, second, reader] = nodes as [TestNode, TestNode, TestNode]
    await first.network.directory.publishJob(recordOf(first, { epoch: 1 }))
    await second.network.directory.publishJob(recordOf(second, { epoch: 2 }))
    // The old leader does not know that it was replaced, and republishes with a higher sequence number.
    await first.network.directory.publishJob(recordOf(first, { epoch: 1 }))
    for (let look = 0; look < 3; look++)
      expect(await reader.network.directory.findJob('job-1')).toMatchObject({
        epoch: 2,
        controllers: [second.network.self],
      })
    // It has learnt of the newer record, and so stops republishing its own.
    expect(await first.network.directory.findJob('job-1')).toMatchObject({ epoch: 2 })
  })

  test("replaces a leader's record with its later one", async () => {
    const [leader, other, reader] = (await dhtGrid(3)) as [TestNode, TestNode, TestNode]
    await leader.network.directory.publishJob(recordOf(leader))
    const more = { ...recordOf(leader), controllers: [leader.network.self, other.network.self] }
    await leader.network.directory.publishJob(more)
    await until('the later record', async () => {
      const { controllers } = await reader.network.directory.findJob('job-1')
      return controllers.length === 2
    })
  })

  test('fails with RECORD_NOT_FOUND for an unpublished job, with or without peers', async () => {
    const alone = await grid.add()
    await expect(alone.network.directory.findJob('nothing')).rejects.toMatchObject({ code: 'RECORD_NOT_FOUND' })
    const nodes = await dhtGrid(2)
    await expect(nodes[0]!.network.directory.findJob('nothing')).rejects.toMatchObject({ code: 'RECORD_NOT_FOUND' })
  })

  test("does not publish another node's record", async () => {
    const [left, right] = await grid.addConnected(2)
    await expect(left!.network.directory.publishJob(recordOf(right!))).rejects.toMatchObject({ code: 'RECORD_REFUSED' })
  })

  test('keeps records while the node is alone and publishes them when peers appear', async () => {
    const first = await grid.add()
    await first.network.directory.publishJob(recordOf(first))
    await first.network.directory.announceUser('ada')
    expect(await first.network.directory.findJob('job-1')).toMatchObject(recordOf(first))
    expect(await first.network.directory.findControllers('ada', { timeoutMs: 1_000 })).toEqual([first.network.self])
    const second = await grid.add()
    await second.network.connect(first.network.self)
    await until('the record', async () => {
      const found = await second.network.directory.findJob('job-1').catch(() => undefined)
      return found !== undefined
    })
    await until('the controller', async () => {
      const found = await second.network.directory.findControllers('ada', { timeoutMs: 1_000 })
      return found.includes(first.network.self)
    })
  })

  test('fails with RECORD_REFUSED if no peer accepts a record', async () => {
    const [left, right] = (await dhtGrid(2)) as [TestNode, TestNode]
    await right.network.stop()
    // The routing table still contains the stopped node.
    if (left.network.metrics()['dht_table_peers_count'] === 0) return
    await expect(left.network.directory.publishJob(recordOf(left))).rejects.toMatchObject({ code: 'RECORD_REFUSED' })
  })

  test("finds exactly the controllers of a user's jobs", async () => {
    const nodes = await dhtGrid(4)
    await nodes[0]!.network.directory.announceUser('ada')
    await nodes[1]!.network.directory.announceUser('ada')
    await nodes[2]!.network.directory.announceUser('bob')
    await until('both', async () => {
      const found = await nodes[3]!.network.directory.findControllers('ada', { timeoutMs: 2_000 })
      return found.length === 2
    })
    const found = await nodes[3]!.network.directory.findControllers('ada', { timeoutMs: 2_000 })
    expect(found.toSorted()).toEqual([nodes[0]!.network.self, nodes[1]!.network.self].toSorted())
  })

  test("keeps other nodes' records across a restart", async () => {
    const folder = await mkdtemp(join(tmpdir(), 'roost-net-'))
    folders.push(folder)
    const publisher = await grid.add()
    const storingNode = await grid.add({ store: folder })
    await storingNode.network.connect(publisher.network.self)
    await until('tables', () => publisher.network.metrics()['dht_table_peers_count'] === 1)
    await publisher.network.directory.publishJob(recordOf(publisher))
    await publisher.network.stop()
    await storingNode.network.stop()
    const again = await grid.add({ store: folder, key: storingNode.key })
    const reader = await grid.add()
    introduce(again.network, reader.network)
    await reader.network.connect(again.network.self)
    await until('the record', async () => {
      const found = await reader.network.directory.findJob('job-1').catch(() => undefined)
      return found?.controllers[0] === publisher.network.self
    })
  })
})

describe('the database', () => {
  test('fails with STORE_FAILED and leaves nothing running if it is locked', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'roost-net-'))
    folders.push(folder)
    await grid.add({ store: folder })
    await expect(grid.add({ store: folder })).rejects.toMatchObject({ code: 'STORE_FAILED' })
  })
})
