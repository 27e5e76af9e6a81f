import { ReplicaCore } from '../../../overlay/replica/raft/core.ts'
import type { ReplicaStorage } from '../../../overlay/replica/index.ts'
import { Leader } from '../../../overlay/replica/raft/leader.ts'
import { MemberChanges } from '../../../overlay/replica/raft/member-changes.ts'
import { ReadQueue } from '../../../overlay/replica/raft/reads.ts'
import { Sessions } from '../../../overlay/replica/state/sessions.ts'
import type { ProfileName } from './faults.ts'
import type { Hooks } from './group-run.ts'

/** A known Raft implementation mistake, injected to verify that the fault runs detect it. */
export interface InjectedBug {
  readonly name: string
  /** The fault profile most likely to expose the bug. */
  readonly profile: ProfileName
  readonly hooks?: Hooks
  /** Patches the protocol and returns a function that undoes the patch. */
  readonly patch?: () => () => void
}

export const INJECTED_BUGS: readonly InjectedBug[] = [
  {
    name: 'entries and votes are acknowledged before they are persisted',
    profile: 'all faults, three members',
    hooks: {
      storage: acknowledgeEarly,
    },
  },
  {
    name: 'a vote is lost on restart',
    profile: 'many candidates at once',
    hooks: {
      stored: (stored) => ({
        ...stored,
        hardState: { term: stored.hardState.term, incarnation: stored.hardState.incarnation },
      }),
    },
  },
  {
    name: 'candidates overstate their logs',
    profile: 'all faults, five members',
    hooks: {
      message: (message) =>
        message.type === 'ask-vote' ? { ...message, lastIndex: 1_000_000, lastTerm: 1_000_000 } : message,
    },
  },
  {
    name: 'a voter votes more than once per term',
    profile: 'many candidates at once',
    patch: () => getting(ReplicaCore.prototype, 'votedFor', () => undefined),
  },
  {
    name: 'entries from earlier terms are committed by counting replicas',
    profile: 'leader churn with single-entry appends',
    patch: () => replacing(Leader.prototype, 'mayCommit', () => true),
  },
  {
    name: 'reads are served without confirming leadership',
    profile: 'partitioned leaders that clients can reach',
    patch: () =>
      replacing(
        ReadQueue.prototype,
        'isReady',
        (read, _round, appliedIndex) => read !== undefined && read.index <= appliedIndex,
      ),
  },
  {
    name: 'a command that was sent twice is applied twice',
    profile: 'all faults, five members',
    patch: () => replacing(Sessions.prototype, 'recall', () => undefined),
  },
  {
    name: 'snapshots omit cached results',
    profile: 'all faults, three members',
    patch: () => {
      const { copy } = Sessions.prototype
      return replacing(Sessions.prototype, 'copy', function (this: Sessions) {
        return { ...copy.call(this), results: [] }
      })
    },
  },
  {
    name: 'membership changes overlap',
    profile: 'membership churn',
    patch: () => replacing(MemberChanges.prototype, 'hasPendingChange', () => false),
  },
  {
    name: 'a member keeps its incarnation after losing its disk',
    profile: 'all faults, five members',
    hooks: {
      loseDisk: (disk) => {
        const incarnation = disk.stored?.hardState.incarnation
        disk.erase()
        if (incarnation === undefined) return
        const storage = disk.storage({ after: (_delayMs, run) => run(), delayMs: () => 0 })
        storage.persist({ hardState: { term: 0, incarnation } }, () => undefined)
      },
    },
  },
]

/**
 * Wraps storage to acknowledge writes before they are durable. Snapshot writes are exempt, so that they can be read
 * back. Acknowledgements stay in order.
 */
function acknowledgeEarly(storage: ReplicaStorage, after: (run: () => void) => void): ReplicaStorage {
  const pending: { isSettled: boolean; readonly settled: () => void }[] = []
  const flush = (): void => {
    while (pending[0]?.isSettled) pending.shift()!.settled()
  }
  return {
    readChunk: storage.readChunk,
    persist: (write, settled) => {
      const entry = { isSettled: false, settled }
      pending.push(entry)
      const settle = (): void => {
        entry.isSettled = true
        flush()
      }
      const isTrue = write.chunk !== undefined || write.snapshot !== undefined
      storage.persist(write, isTrue ? settle : () => undefined)
      if (!isTrue) after(settle)
    },
  }
}

function replacing<Part extends object, Name extends keyof Part>(part: Part, name: Name, by: Part[Name]): () => void {
  const original = part[name]
  part[name] = by
  return () => {
    part[name] = original
  }
}

function getting<Part extends object, Name extends keyof Part>(
  part: Part,
  name: Name,
  get: () => Part[Name],
): () => void {
  const original = Object.getOwnPropertyDescriptor(part, name)!
  Object.defineProperty(part, name, { ...original, get })
  return () => Object.defineProperty(part, name, original)
}
