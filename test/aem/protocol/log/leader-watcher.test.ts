import { expect, test } from 'vitest'
import { LeaderWatcher, ReplicatedJobLog, type LogClient, type JobAgent } from '../../../../aem/protocol/index.ts'
import type { PeerId } from '../../../../overlay/index.ts'
import { peerIds } from '../../../overlay/descriptor/manual-env.ts'

const [origin, other] = peerIds(2) as [PeerId, PeerId]

test("a leader starts a new epoch if it missed another node's leadership", async () => {
  const jobLog = new ReplicatedJobLog()
  let index = 0
  const askerOf = (peer: PeerId): LogClient => ({
    execute: async (command) => jobLog.apply(command, { peer, index: ++index, atMs: 0 }),
    read: async () => jobLog.read(),
  })
  const delegation = { home: origin, holders: [origin, other], signature: new Uint8Array(64) }
  await askerOf(origin).execute({ type: 'found', mandate: delegation }, { timeoutMs: 1 })
  const held: (number | 'yields')[] = []
  const agent = {
    lead: async ({ epoch }: { epoch: number }) => void held.push(epoch),
    yield: () => void held.push('yields'),
  }
  const replicas = [{ name: 'job-log', isLeader: true, jobLog, client: askerOf(origin) }]
  const onError = (_jobLog: string, error: unknown): void => expect.unreachable(String(error))
  const watcher = new LeaderWatcher(agent as unknown as JobAgent, () => replicas, { onError })
  const look = async (): Promise<void> => {
    watcher.look()
    for (let turn = 0; turn < 10; turn++) await Promise.resolve()
  }
  await look()
  await look()
  expect(held).toEqual([2])
  await askerOf(other).execute({ type: 'lead' }, { timeoutMs: 1 })
  await look()
  expect(held).toEqual([2, 'yields', 4])
})

test('a new leader still knows its predecessor if the takeover reply is lost', async () => {
  const jobLog = new ReplicatedJobLog()
  let index = 0
  const delegation = { home: origin, holders: [origin, other], signature: new Uint8Array(64) }
  jobLog.apply({ type: 'found', mandate: delegation }, { peer: origin, index: ++index, atMs: 0 })
  jobLog.apply({ type: 'lead' }, { peer: origin, index: ++index, atMs: 0 })
  const execute: LogClient['execute'] = async (command) => {
    const reply = jobLog.apply(command, { peer: other, index: ++index, atMs: 0 })
    if (index === 3) throw new Error('the answer is lost')
    return reply
  }
  const predecessors: unknown[] = []
  const agent = { lead: async ({ predecessor }: { predecessor: unknown }) => void predecessors.push(predecessor) }
  const replicas = [{ name: 'job-log', isLeader: true, jobLog, client: { execute, read: async () => jobLog.read() } }]
  const watcher = new LeaderWatcher(agent as unknown as JobAgent, () => replicas, { onError: () => {} })
  for (let turn = 0; turn < 20; turn++) await Promise.resolve(watcher.look())
  expect(predecessors).toEqual([origin])
})
