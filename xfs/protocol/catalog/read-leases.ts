import type { CommandHold, PeerId } from '../../../overlay/index.ts'
import { mountKeyOf, type CatalogState } from './handlers/index.ts'
import type { CatalogCommand } from './messages.ts'
import type { MountChange } from './mount-messages.ts'
import { READ_LEASE_MS } from './mount-sessions.ts'

/**
 * A read lease promises a mount that nobody else changes the volume, so it can open files without asking (Gray and
 * Cheriton, 1989). Leases are in the log, and the leader keeps other clients' changes out of it until they have ended.
 * It answers `busy`, which clients of every version retry. The holder counts a lease from before its request, and a
 * replica from when it learns of it, so the lease ends first at the holder.
 */

/** How long no lease is granted after a change by a client that has had to wait. */
const PAUSE_MS = 5_000

/** The commands and changes that leave the names, attributes, contents and permissions of the current tree as they are. */
const INVISIBLE: ReadonlySet<CatalogCommand['type'] | MountChange['type']> = new Set([
  'abandon',
  'add-conflict',
  'add-copy',
  'begin-merge',
  'borrow',
  'draft',
  'end-grant',
  'end-merge',
  'drop-copy',
  'fence',
  'grow',
  'lease-reads',
  'lock',
  'make-snapshot',
  'purge',
  'purge-trash',
  'recall',
  'release-trash',
  'release-volume',
  'renew',
  'renew-locks',
  'return-reads',
  'return-space',
  'stage',
  'take-space',
  'tidy-volumes',
  'unarchive',
  'undelegate',
  'unlock',
  'unmount',
  'vouch',
  'writing',
] as const)

/** Enforces read leases on the leader. None of its state is replicated. */
export class ReadLeases {
  readonly #state: CatalogState
  /** The requests for leases that are in the log but not applied. */
  readonly #pending = new Set<{ readonly mount: string }>()
  /** When this replica first saw each lease. */
  readonly #seen = new Map<string, { readonly serial: number; readonly sinceMs: number }>()
  #waiter: { readonly client: string; readonly lastMs: number } | undefined

  constructor(state: CatalogState) {
    this.#state = state
  }

  /** Takes the requests for leases out of a command while a writer has its turn. Holders then return theirs. */
  rewrite(command: CatalogCommand): CatalogCommand | undefined {
    if (command.type !== 'mount-batch' || !this.#isPaused || !command.changes.some(isRequest)) return undefined
    return { ...command, changes: command.changes.map((change) => (isRequest(change) ? { type: 'renew' } : change)) }
  }

  /** Holds back a change while another client has a lease. Otherwise it continues with `next`. */
  hold(command: CatalogCommand, peer: PeerId, next: () => CommandHold): CommandHold {
    const client = command.type === 'mount-batch' ? mountKeyOf(command, peer) : peer
    if (this.#isVisible(command)) {
      const isBlocked = this.#holders().some((mount) => mount !== client)
      if (isBlocked || (this.#isPaused && this.#waiter?.client === client))
        this.#waiter = { client, lastMs: this.#nowMs }
      if (isBlocked) return 'busy'
    }
    const release = next()
    if (release === 'busy' || command.type !== 'mount-batch' || !command.changes.some(isRequest)) return release
    const request = { mount: client }
    this.#pending.add(request)
    return () => {
      this.#pending.delete(request)
      this.#noteLeases()
      release?.()
    }
  }

  get #nowMs(): number {
    return this.#state.host.runtime.nowMs
  }

  get #isPaused(): boolean {
    return this.#waiter !== undefined && this.#nowMs - this.#waiter.lastMs < PAUSE_MS
  }

  #isVisible(command: CatalogCommand): boolean {
    if (command.type === 'tidy') return this.#state.retention.isWaiting || this.#state.rows.overdue.size > 0
    return changesTree(command)
  }

  #holders(): string[] {
    this.#noteLeases()
    const current = [...this.#seen].filter(([, { sinceMs }]) => this.#nowMs - sinceMs < READ_LEASE_MS)
    return [...current.map(([mount]) => mount), ...Array.from(this.#pending, ({ mount }) => mount)]
  }

  #noteLeases(): void {
    const { readLeases } = this.#state.rows.mounts
    for (const mount of this.#seen.keys()) if (!readLeases.get(mount)) this.#seen.delete(mount)
    for (const [mount, { serial }] of readLeases.entriesFrom(''))
      if (this.#seen.get(mount)?.serial !== serial) this.#seen.set(mount, { serial, sinceMs: this.#nowMs })
  }
}

/** Reports whether a command may change the names, attributes, contents or permissions of the current tree. */
export function changesTree(command: CatalogCommand): boolean {
  return (command.type === 'mount-batch' ? command.changes : [command]).some(({ type }) => !INVISIBLE.has(type))
}

function isRequest({ type }: MountChange): boolean {
  return type === 'lease-reads'
}
