import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { AbsentNodes, KnownNodes } from '../../../../node/daemon/presence/index.ts'
import { mintDescriptor, type NodeInfo, type PeerId } from '../../../../overlay/index.ts'
import { ManualEnv, peerIds } from '../../../overlay/descriptor/manual-env.ts'

const [self, inviter, sleeper, ...others] = peerIds(100) as [PeerId, PeerId, PeerId, ...PeerId[]]
const log = { warn() {}, debug() {} } as never

function setUp(id: PeerId) {
  const directory = mkdtempSync(join(tmpdir(), 'roost-test-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return { path: join(directory, 'nodes.json'), runtime: new ManualEnv(id), log, isInGrid: () => true }
}

function infoOf(id: PeerId, state: NodeInfo['state']): NodeInfo {
  return { id, name: id, state, sinceMs: 0, sequence: 1, addresses: ['/ip4/10.0.0.1/tcp/1'], attributes: {} }
}

/** Returns what the inviter, after a restart, tells others about the sleeper. */
async function reportOf(sequence: number, address: string) {
  const fields = { name: 'laptop', sequence, addresses: [address], attributes: { Cores: 4, Tags: ['a'], Speed: 0.5 } }
  const parts = setUp(inviter)
  const before = new KnownNodes(parts)
  before.note({ ...fields, id: sleeper, state: 'left', sinceMs: 0 }, mintDescriptor(fields, new ManualEnv(sleeper)))
  await before.save()
  return new KnownNodes(parts).listSigned()[0]!
}

test('a node learns only the newest addresses that an absent node has signed, however old they are', async () => {
  const [older, newer] = [await reportOf(1, '/ip4/10.0.0.1/tcp/1'), await reportOf(2, '/ip4/10.0.0.2/tcp/1')]
  const parts = setUp(self)
  parts.runtime.advance(365 * 86_400_000, () => {})
  const known = new KnownNodes(parts)
  known.learn({ ...newer, addresses: older.addresses })
  known.learn({ ...newer, id: inviter })
  known.learn({ ...newer, addresses: Array.from({ length: 100 }, () => '') })
  expect(known.listSigned()).toEqual([])
  for (const report of [older, newer, older]) known.learn(report)
  expect(known.lastOf(sleeper)).toMatchObject({ name: 'laptop', state: 'left', addresses: newer.addresses })

  const afterRemoval = new KnownNodes({ ...parts, isInGrid: () => false })
  afterRemoval.learn(newer)
  expect(afterRemoval.lastOf(sleeper)).toBeUndefined()
})

function watch(nodes: readonly NodeInfo[], enrolled: readonly NodeInfo[] = nodes) {
  const parts = setUp(self)
  const [dialed, asked] = [[] as PeerId[], [] as PeerId[]]
  const absent = new AbsentNodes({
    network: {
      self,
      runtime: parts.runtime,
      connected: () => [],
      connect: (peer) => Promise.reject(new Error(`${dialed.push(peer)}`)),
      peerFetch: (peer) => async () => (asked.push(peer), Response.json({ nodes: [], plugins: [] })),
    },
    discovery: { list: () => nodes, watch: () => () => {}, introduce() {} },
    remembered: new KnownNodes(parts),
    enrolled: () => enrolled,
    log,
  })
  const pass = async (seconds: number): Promise<void> => {
    for (let passed = 0; passed < seconds; passed += 5) {
      await Promise.all([absent.ask(), absent.dial()])
      parts.runtime.advance(5_000, () => {})
    }
  }
  return { absent, dialed, asked, pass }
}

test('a lone node dials every absent one in turn, and a member of a large cell hardly any', async () => {
  const lone = watch([infoOf(self, 'alive'), infoOf(inviter, 'left'), infoOf(sleeper, 'dead')])
  await lone.pass(20)
  expect(lone.dialed.toSorted()).toEqual([inviter, sleeper].toSorted())

  const member = watch([self, ...others].map((id, at) => infoOf(id, at < 60 ? 'alive' : 'dead')))
  await member.pass(3_600)
  expect([member.dialed.length, member.asked.length]).toEqual([6, 6])
})

test('a node of which only the roster knows is listed once its descriptor is overdue', async () => {
  const { absent, pass } = watch([infoOf(self, 'alive')], [infoOf(self, 'alive'), infoOf(sleeper, 'dead')])
  await pass(5)
  expect(absent.unlisted()).toEqual([])
  await pass(5)
  expect(absent.unlisted()).toMatchObject([{ id: sleeper, state: 'dead', addresses: [] }])
})
