import { expect, test } from 'vitest'
import { BoardKeeper, JobBoard, type BoardAsker, type JobService } from '../../../../aem/protocol/index.ts'
import type { PeerId } from '../../../../overlay/index.ts'
import { peerIds } from '../../../overlay/descriptor/hand-env.ts'

const [home, other] = peerIds(2) as [PeerId, PeerId]

test('who leads again, and has not noticed that another did meanwhile, takes the board anew', async () => {
  const board = new JobBoard()
  let index = 0
  const askerOf = (peer: PeerId): BoardAsker => ({
    execute: async (command) => board.apply(command, { peer, index: ++index, atMs: 0 }),
    read: async () => board.read(),
  })
  const mandate = { home, holders: [home, other], signature: new Uint8Array(64) }
  await askerOf(home).execute({ type: 'found', mandate }, { timeoutMs: 1 })
  const held: (number | 'yields')[] = []
  const service = {
    lead: async ({ epoch }: { epoch: number }) => void held.push(epoch),
    yield: () => void held.push('yields'),
  }
  const replicas = [{ name: 'board', isLeader: true, board, asker: askerOf(home) }]
  const onTrouble = (_board: string, error: unknown): void => expect.unreachable(String(error))
  const keeper = new BoardKeeper(service as unknown as JobService, () => replicas, { onTrouble })
  const look = async (): Promise<void> => {
    keeper.look()
    for (let turn = 0; turn < 10; turn++) await Promise.resolve()
  }
  await look()
  await look()
  expect(held).toEqual([2])
  await askerOf(other).execute({ type: 'lead' }, { timeoutMs: 1 })
  await look()
  expect(held).toEqual([2, 'yields', 4])
})

test('who has taken a board and did not hear so still knows from whom', async () => {
  const board = new JobBoard()
  let index = 0
  const mandate = { home, holders: [home, other], signature: new Uint8Array(64) }
  board.apply({ type: 'found', mandate }, { peer: home, index: ++index, atMs: 0 })
  board.apply({ type: 'lead' }, { peer: home, index: ++index, atMs: 0 })
  const execute: BoardAsker['execute'] = async (command) => {
    const reply = board.apply(command, { peer: other, index: ++index, atMs: 0 })
    if (index === 3) throw new Error('the answer is lost')
    return reply
  }
  const predecessors: unknown[] = []
  const service = { lead: async ({ predecessor }: { predecessor: unknown }) => void predecessors.push(predecessor) }
  const replicas = [{ name: 'board', isLeader: true, board, asker: { execute, read: async () => board.read() } }]
  const keeper = new BoardKeeper(service as unknown as JobService, () => replicas, { onTrouble: () => {} })
  for (let turn = 0; turn < 20; turn++) await Promise.resolve(keeper.look())
  expect(predecessors).toEqual([home])
})
