import { setTimeout as sleep } from 'node:timers/promises'
import { Batches, errorFromRecord, weigh } from '../../../overlay/index.ts'
import { MOUNT_CHANGES_COUNT_MAX, STAT_WEIGHT_MAX, type MountChange, type ReplyOf } from '../../protocol/index.ts'
import type { Journal } from '../journal/index.ts'
import type { DaemonLink } from './daemon-link.ts'
import type { Inode, InodeCache } from './inode-cache.ts'

/** Leaves room for the envelope within the limit on a command and on its reply. */
const BATCH_WEIGHT_MAX = 58_000
const TOUCHED_COUNTS: Partial<Record<MountChange['type'], number>> = { create: 2, link: 2, remove: 2, rename: 4 }
const LEASE_CHANGES: ReadonlySet<MountChange['type']> = new Set([
  'renew',
  'undelegate',
  'lease-reads',
  'return-reads',
  'take-space',
  'return-space',
  'lock',
  'unlock',
  'renew-locks',
  'writing',
])
const BUSY_MS = 100

interface Queued {
  readonly change: MountChange
  readonly inodes: readonly Inode[]
  readonly entry?: { readonly journal: Journal; readonly id: number } | undefined
  isWithdrawn: boolean
}

/** Commits a mount's changes in order and exactly once. Those that arrive during a commit share the next one. */
export class ChangeQueue {
  /** When the latest batch was sent, if its reply confirmed a delegation. */
  delegatedMs = -Infinity
  /** The quota that the catalog holds for this mount, as of the latest reply. */
  allowanceBytes = 0
  /** Called for each batch before programs learn its outcomes. A refused batch has no reply. */
  onAnswered: ((changes: readonly MountChange[], reply?: ReplyOf<'mount-outcomes'>) => void) | undefined
  readonly #link: DaemonLink
  readonly #cache: InodeCache
  readonly #sender: { readonly volume: string; readonly mount: number }
  readonly #batches = new Batches<Queued, number | Error>({
    run: (queued) => this.#commit(queued),
    concurrency: 1,
    countMax: MOUNT_CHANGES_COUNT_MAX,
    weight: {
      of: ({ change }) => Math.max(weigh(change), STAT_WEIGHT_MAX * (TOUCHED_COUNTS[change.type] ?? 1)),
      max: BATCH_WEIGHT_MAX,
    },
  })
  #sequence = 0
  #last: Promise<unknown> = Promise.resolve()

  constructor(link: DaemonLink, cache: InodeCache, sender: { readonly volume: string; readonly mount: number }) {
    this.#link = link
    this.#cache = cache
    this.#sender = sender
  }

  get isUsed(): boolean {
    return this.#sequence > 0
  }

  /** Commits a change, however long that takes. Until then, `inodes` keep their local attributes. */
  add(change: MountChange, inodes: readonly Inode[] = [], entry?: Queued['entry']): Promise<number> {
    return this.#enqueue({ change: this.#keyed(change), inodes, entry, isWithdrawn: false })
  }

  /** Resolves when everything that is queued now has been answered. */
  settled(): Promise<unknown> {
    return this.#last
  }

  /** Commits a change for a waiting program. After a timeout it is withdrawn, unless it has been sent. */
  run(change: MountChange): Promise<number> {
    const queued: Queued = { change: this.#keyed(change), inodes: [], isWithdrawn: false }
    return this.#link.wait(this.#enqueue(queued)).finally(() => (queued.isWithdrawn = true))
  }

  #keyed(change: MountChange): MountChange {
    if (change.type === 'link') return { ...change, from: this.#cache.keyed(change.from) }
    return 'place' in change ? { ...change, place: this.#cache.keyed(change.place) } : change
  }

  async #enqueue(queued: Queued): Promise<number> {
    for (; ; await sleep(BUSY_MS)) {
      this.#cache.hold(queued.inodes)
      const outcome = await (this.#last = this.#batches.add(queued))
      if (typeof outcome === 'number') return outcome
      if (!('code' in outcome && outcome.code === 'DIRECTORY_BUSY')) throw outcome
    }
  }

  async #commit(queued: readonly Queued[]): Promise<(number | Error)[]> {
    const changes = queued.map(({ change, isWithdrawn }): MountChange => (isWithdrawn ? { type: 'renew' } : change))
    const [askedMs, wallMs] = [performance.now(), Date.now()]
    const sequence = ++this.#sequence
    const [journal, ids] = [
      queued.find(({ entry }) => entry)?.entry?.journal,
      queued.map(({ entry }) => entry?.id ?? 0),
    ]
    // Saving must go on if the local disk is full. At worst, a replay then saves a file twice.
    if (journal) await journal.noteSending(sequence, ids).catch(() => {})
    let reply = await this.#send(sequence, changes)
    if (reply instanceof Error && queued.length > 1) {
      // The refusal may have hit the retry of an applied batch. A no-op with its number then returns all its outcomes.
      reply = await this.#send(sequence, [{ type: 'renew' }])
      if (!(reply instanceof Error) && reply.outcomes.length === 1) return this.#commitEach(queued)
    }
    if (journal) await journal.noteOutcomes(ids, reply instanceof Error ? [] : reply.outcomes).catch(() => {})
    this.onAnswered?.(changes, reply instanceof Error ? undefined : reply)
    for (const { inodes } of queued) this.#cache.release(inodes)
    if (reply instanceof Error) return Array<Error>(queued.length).fill(reply)
    const seen = { serial: reply.serial, askedMs }
    this.#cache.saw(
      seen,
      changes.every(({ type }) => LEASE_CHANGES.has(type)),
    )
    for (const stat of reply.stats) this.#cache.update(stat.inode, stat, seen)
    this.allowanceBytes = reply.allowanceBytes ?? 0
    this.delegatedMs = reply.isDelegated ? wallMs : -Infinity
    return reply.outcomes.map((code) => (typeof code === 'number' ? code : errorFromRecord({ code, message: code })))
  }

  /** Finds out which changes a policy or quota objects to, after it has refused their batch as a whole. */
  async #commitEach(queued: readonly Queued[]): Promise<(number | Error)[]> {
    const outcomes: (number | Error)[] = []
    for (const one of queued) outcomes.push(...(await this.#commit([one])))
    return outcomes
  }

  #send(sequence: number, changes: readonly MountChange[]): Promise<ReplyOf<'mount-outcomes'> | Error> {
    return this.#link
      .call<ReplyOf<'mount-outcomes'>>({ type: 'mount-batch', ...this.#sender, sequence, changes }, 'forever')
      .catch((error: Error) => error)
  }
}
