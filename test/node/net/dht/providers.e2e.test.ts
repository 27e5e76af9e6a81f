import { createServer } from 'node:net'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { jobWire } from '../../../../aem/protocol/index.ts'
import { findController } from '../../../../aem/protocol/watch/index.ts'
import { ControllerClient, DirectoryPublisher } from '../../../../aem/service/peers/index.ts'
import { createWholeGrid } from '../../../../node/daemon/whole-grid.ts'
import { HOLDERS_COUNT } from '../../../../node/net/dht/providers.ts'
import { Applications, applicationsWire, type NodeInfo } from '../../../../overlay/index.ts'
import { application } from '../../../overlay/directory/application-grid.ts'
import { TestGrid, until } from '../grid.ts'

const JOB = 'a'.repeat(26)
const grid = new TestGrid()
/** The failure detector's view. */
const members = new Map<string, NodeInfo>()
afterEach(async () => {
  await grid.stop()
  members.clear()
})

type Member = Awaited<ReturnType<typeof join>>

/** Starts a node with both directories and no fallbacks. In a cell of its own, it depends on Kademlia's routing. */
async function join({ hasOwnCell = false } = {}) {
  const { network, log } = await grid.add()
  const { self, runtime, providers } = network
  const info: NodeInfo = {
    id: self,
    name: self,
    addresses: network.addresses(),
    state: 'alive',
    sinceMs: 0,
    sequence: 1,
    attributes: {},
  }
  members.set(self, info)
  const cell = [info]
  const nodes = { list: () => (hasOwnCell ? cell : [...members.values()]), hasSeveralCells: () => hasOwnCell }
  providers.configure({ nodes, hasFallback: false, checkMs: 50 })

  const ports = { vo: 'vo', providers, closest: async () => [self], isGone: () => false, onRefused: () => {} }
  const applications = new Applications({ ...ports, checkMember: ({ signer }) => ({ id: signer }) }, runtime)
  applications.start(network.serve(applicationsWire, applications))

  const job = { isController: false }
  const answer = () =>
    job.isController ? ({ type: 'has', ...job } as const) : ({ type: 'refused', reason: '' } as const)
  const env = network.serve(jobWire, { answer })
  const ask = async (to: string, request: never) =>
    to === self ? answer() : env.call(to, request, { timeoutMs: 5_000 })
  const context = { runtime, ask, sleep: env.sleep.bind(env) } as never
  const directory = { providers, findJob: (id: string) => network.directory.findJob(id) }
  const host = { self, runtime, log, nodes, directory, grid: createWholeGrid({} as never) } as never
  const publisher = new DirectoryPublisher(host, { views: () => [] } as never)
  onTestFinished(() => publisher.stop())
  return {
    network,
    cell,
    applications,
    control(): void {
      job.isController = true
      publisher.announceNode()
    },
    /** Returns the job's controller, followed by the publishers of `web`. */
    async lookUp(): Promise<unknown[]> {
      const controllers = new ControllerClient(host, (id, search) => findController(id, context, search))
      const [found, records] = await Promise.all([
        controllers.resolve(JOB).catch(() => undefined),
        applications.resolve('web', { timeoutMs: 30_000 }),
      ])
      return [found?.controller, ...records.map(({ record }) => record.publisher)]
    },
  }
}

async function joinMany(count: number, options = {}): Promise<Member[]> {
  const joined = []
  while (joined.length < count) joined.push(await join(options))
  return joined
}

/** Replaces a node with a port that accepts connections and never answers. The failure detector does not notice. */
async function putToSleep({ network }: Member): Promise<void> {
  const port = Number(/tcp\/(\d+)/.exec(network.addresses()[0]!)![1])
  await network.stop()
  const server = createServer((socket) => socket.resume().on('error', () => {})).listen(port, '127.0.0.1')
  onTestFinished(() => void server.close())
}

async function expectFound(reader: Member, { network: { self } }: Member): Promise<void> {
  await expect.poll(() => reader.lookUp(), { timeout: 30_000 }).toEqual([self, self])
}

test('a name and a job are found after every other node has been replaced, and after they have moved', async () => {
  const owner = await join()
  owner.control()
  await owner.applications.publish(application(), { job: JOB })
  let others: Member[] = []
  for (let generation = 0; generation < 2; generation++) {
    for (const { network } of others) members.delete(network.self)
    await Promise.all(others.map(({ network }) => network.stop()))
    others = await joinMany(HOLDERS_COUNT + 1)
    await expectFound(others[0]!, owner)
  }

  const [reader, successor] = others as [Member, Member]
  await putToSleep(owner)
  successor.control()
  await successor.applications.publish(application())
  await expectFound(reader, successor)
  await successor.applications.withdraw(application())
  expect(await reader.applications.resolve('web', { timeoutMs: 1_000 })).toEqual([])
})

test('nodes that know no other member find both by routing, while a third of the grid is gone or asleep', async () => {
  const all = await joinMany(9, { hasOwnCell: true })
  const [first, owner, reader, sleeper, ...rest] = all as [Member, Member, Member, Member, ...Member[]]
  for (const { network } of all.slice(1)) await network.connect(first.network.self)
  await until('the nodes know the first one, and it knows them', () =>
    all.every(({ network }) => network.metrics()['dht_table_peers_count']! >= (network === first.network ? 8 : 1)),
  )
  for (const { network } of all) for (const key of ['a', 'b']) await network.providers.find(key)
  owner.control()
  await owner.applications.publish(application())
  await Promise.all([first.network.stop(), rest[0]!.network.stop(), putToSleep(sleeper)])
  await expectFound(reader, owner)
})

test('a publisher replaces its holders in other cells once its own cell has turned over', async () => {
  const owner = await join({ hasOwnCell: true })
  const joinOwner = async (count: number): Promise<Member[]> => {
    const joined = await joinMany(count, { hasOwnCell: true })
    for (const { network } of joined) await network.connect(owner.network.self)
    await until('the newcomers know the owner', () => joined.every((member) => tableSizeOf(member) > 0))
    return joined
  }
  const holders = await joinOwner(2)
  await until('the owner knows the holders', () => tableSizeOf(owner) === 2)
  owner.cell.push(...holders[0]!.cell)
  await owner.network.providers.provide('key')
  await Promise.all(holders.map(({ network }) => network.stop()))

  const [reader] = (await joinOwner(2)) as [Member]
  expect(await reader.network.providers.find('key')).toEqual([])
  owner.cell.pop()
  await expect.poll(() => reader.network.providers.find('key')).toEqual([owner.network.self])
})

test('a lookup follows referrals, and removes a node that fails from the routing table', async () => {
  const [reader, middle, far, gone] = (await joinMany(4, { hasOwnCell: true })) as [Member, Member, Member, Member]
  // Without this, a refresh of the routing tables could introduce the nodes first.
  for (const { network } of [reader, middle, far, gone])
    network.useTopology({ list: () => [], hasSeveralCells: () => false })
  await Promise.all([middle, gone].map(({ network }) => reader.network.connect(network.self)))
  await middle.network.connect(far.network.self)
  await until('the nodes form a chain', () => tableSizeOf(reader) === 2 && tableSizeOf(middle) === 2)
  await gone.network.stop()

  const among = { count: 8, known: [], isPartial: true, except: () => false }
  const found = await reader.network.closest(Uint8Array.of(1), among)
  expect(found.toSorted()).toEqual([middle.network.self, far.network.self].toSorted())
  expect(reader.network.metrics()).toMatchObject({ dht_lookups: 1, dht_lookup_hops: 2, dht_lookup_requests: 3 })
  await until('the table holds the two nodes that answer', async () => {
    await reader.network.providers.find('key')
    const { dht_lookup_requests: before } = reader.network.metrics()
    await reader.network.providers.find('key')
    return tableSizeOf(reader) === 2 && reader.network.metrics()['dht_lookup_requests'] === before! + 2
  })
})

function tableSizeOf({ network }: Member): number {
  return network.metrics()['dht_table_peers_count']!
}
