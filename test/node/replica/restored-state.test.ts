import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { generateKey } from '../../../node/keys/index.ts'
import { GroupDatabase } from '../../../node/replica/index.ts'
import { RestoredState } from '../../../node/replica/restored-state.ts'

const [SELF, PEER] = [generateKey().id, generateKey().id]
const GROUP = 'volume.notes~1'
const INCARNATION = 7
const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }

/** Starts a restored node with one replica. `answer` settles the question whether the peer has one too. */
async function restored(voters: readonly string[], knowsPeer: boolean) {
  const dataDir = mkdtempSync(join(tmpdir(), 'roost-restored-'))
  const database = await GroupDatabase.open(join(dataDir, 'groups'), log)
  await database.add(GROUP, 'volume')
  const { storage } = await database.load(GROUP)
  const configuration = { voters: voters.map((peer) => ({ peer, incarnation: INCARNATION })), learners: [] }
  await new Promise((resolve) =>
    storage.persist(
      {
        hardState: { term: 1, incarnation: INCARNATION },
        entries: [{ index: 1, term: 1, atMs: 0, type: 'members', configuration }],
      },
      resolve,
    ),
  )
  const others = new Map(knowsPeer ? [[PEER, 'lab-2']] : [])
  const reply = Promise.withResolvers<boolean>()
  const replica = { isWithheld: false, onOpen: () => {} }
  const withhold = (_: string, isWithheld: boolean): void => {
    replica.isWithheld = isWithheld
    if (!isWithheld) replica.onOpen()
  }
  const state = new RestoredState(
    { dataDir, self: SELF, database, log, others: () => others, hasReplica: () => reply.promise, withhold },
    { atMs: 0 },
  )
  onTestFinished(async () => {
    await state.stop()
    await database.close()
    rmSync(dataDir, { recursive: true })
  })
  await state.start()
  const answer = (hasReplica: boolean): Promise<void> =>
    new Promise((resolve) => {
      replica.onOpen = resolve
      reply.resolve(hasReplica)
    })
  const stored = async (): Promise<object> => {
    const { hardState, entries = [] } = (await database.load(GROUP)).stored ?? {}
    return { hasVote: hardState?.incarnation === INCARNATION, hasLog: entries.length > 0 }
  }
  return { state, others, replica, answer, stored }
}

test('one of several voters keeps its log and loses its vote', async () => {
  expect(await (await restored([SELF, PEER], true)).stored()).toEqual({ hasVote: false, hasLog: true })
})

test.each([false, true])('an only voter waits for the other nodes (the group has grown: %s)', async (hasGrown) => {
  const { state, replica, answer, stored } = await restored([SELF], true)
  expect(replica.isWithheld).toBe(true)
  expect(state.checks()).toMatchObject([{ state: 'failed', detail: expect.stringContaining('lab-2') }])
  await answer(hasGrown)
  expect(await stored()).toEqual({ hasVote: !hasGrown, hasLog: true })
  expect(state.checks()).toEqual([])
})

test('a node that believed itself alone drops its log when it meets the grown group', async () => {
  const { state, others, replica, answer, stored } = await restored([SELF], false)
  expect(replica.isWithheld).toBe(false)
  await new Promise(setImmediate)
  others.set(PEER, 'lab-2')
  state.review()
  expect(replica.isWithheld).toBe(true)
  await answer(true)
  expect(await stored()).toEqual({ hasVote: false, hasLog: false })
})
