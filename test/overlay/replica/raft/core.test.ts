import { expect, test } from 'vitest'
import { MemoryDisk, REPLICA_DEFAULTS, type Entry, type ReplicaEvent } from '../../../../overlay/replica/index.ts'
import { ReplicaCore } from '../../../../overlay/replica/raft/core.ts'
import type { ReplicaEnv } from '../../../../overlay/replica/model/events.ts'
import { StateMachine } from '../../../../overlay/replica/state/state-machine.ts'
import { Notes } from '../notes.ts'

const SELF = 'us'
const INCARNATION = 7

/** Restarts a replica whose log has the given sequence of voter sets, and returns whether it may campaign. */
function mayCampaign(...voters: readonly (readonly string[])[]): boolean {
  const entries = voters.map((peers, place): Entry => ({
    index: place + 1,
    term: 1,
    atMs: 0,
    type: 'members',
    configuration: { voters: peers.map((peer) => ({ peer, incarnation: INCARNATION })), learners: [] },
  }))
  const nothing = (): void => undefined
  const core = new ReplicaCore(
    'group',
    { hardState: { term: 1, incarnation: INCARNATION }, entries },
    {
      env: { self: SELF, emit: (_event: ReplicaEvent) => undefined } as ReplicaEnv,
      storage: new MemoryDisk().storage({ after: nothing, delayMs: () => 1 }),
      machine: new StateMachine(new Notes()),
      onBuffered: nothing,
      onSaved: nothing,
      onApplied: nothing,
      onCommitted: nothing,
      onFailed: nothing,
      onMoreToApply: nothing,
    },
    REPLICA_DEFAULTS,
  )
  return core.mayCampaign
}

test('a voter may campaign, but a node that was never a voter may not', () => {
  expect(mayCampaign(['a', SELF])).toBe(true)
  expect(mayCampaign(['a'], ['a', 'b'])).toBe(false)
})

test('a voter whose removal may be uncommitted can campaign, since others may lack its entries', () => {
  expect(mayCampaign(['a'], ['a', SELF], ['a'])).toBe(true)
})
