import type { PeerId } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { partsOfChain, type Batch, type BatchSigner } from './batch.ts'
import type { ChainStore } from './chain-store.ts'
import { PAGE_CHARS, type AuditReply, type AuditRequest } from './messages.ts'
import { eventKeyOf, type AuditEntry, type AuditQuery } from './record.ts'

/** The most replies that one node may need for a search. */
const PAGES_COUNT_MAX = 256

export type Ask = (node: PeerId, request: AuditRequest) => Promise<AuditReply>

export interface Search {
  readonly query: AuditQuery
  matches(entry: AuditEntry): boolean
}

/** Collects the newest `count` distinct events. Of several records of one event, it keeps the newest. */
export class NewestEntries<Entry extends AuditEntry> {
  readonly #count: number
  #entries = new Map<string, Entry>()
  /** The time before which no entry can be among the newest. */
  floorMs = 0

  constructor(count: number) {
    this.#count = count
  }

  add(entry: Entry): void {
    // A record that claims another source cannot stand in for this one.
    const key = `${eventKeyOf(entry)} ${entry.from ?? ''}`
    if (entry.atMs < this.floorMs || entry.atMs <= (this.#entries.get(key)?.atMs ?? -1)) return
    this.#entries.set(key, entry)
    if (this.#entries.size >= 2 * this.#count) this.list()
  }

  /** Returns the entries, newest first. */
  list(): Entry[] {
    const newest = [...this.#entries].sort(([, one], [, other]) => other.atMs - one.atMs).slice(0, this.#count)
    this.#entries = new Map(newest)
    this.floorMs = newest[this.#count - 1]?.[1].atMs ?? 0
    return newest.map(([, entry]) => entry)
  }
}

/** Answers a search with whole batches, so that the asking node can check their signatures. */
export async function searchChains(
  store: ChainStore,
  chains: readonly string[],
  { query, matches, skip }: Search & { readonly skip: number },
): Promise<AuditReply> {
  const newest = new NewestEntries<AuditEntry & { readonly line: string }>(query.count)
  for (const chain of chains) {
    if (query.member !== undefined && partsOfChain(chain).subject !== query.member) continue
    for await (const batch of store.newestFirst(chain)) {
      if (batch.atMs < Math.max(newest.floorMs, query.sinceMs ?? 0)) break
      for (const entry of entriesOf(batch)) if (matches(entry)) newest.add({ ...entry, line: batch.line })
    }
  }
  const lines: string[] = []
  let chars = 0
  for (const line of [...new Set(newest.list().map((entry) => entry.line))].slice(skip)) {
    if (chars >= PAGE_CHARS) return { type: 'batches', lines, hasMore: true }
    lines.push(line)
    chars += line.length
  }
  return { type: 'batches', lines }
}

/** Adds one node's authentic matches to `newest`. Throws afterwards if its answer was damaged or incomplete. */
export async function searchNode(
  node: PeerId,
  { query, matches, proof, ask, signer }: Search & { proof: string; ask: Ask; signer: BatchSigner },
  newest: NewestEntries<AuditEntry>,
): Promise<void> {
  let [skip, hasMore, isDamaged] = [0, true, false]
  for (let page = 0; hasMore && page < PAGES_COUNT_MAX; page++) {
    const reply = await ask(node, { type: 'search', proof, query, skip })
    if (reply.type !== 'batches') throw new RoostError('MESSAGE_MALFORMED', 'its reply was not a search result')
    for (const batch of reply.lines.map((line) => signer.open(line))) {
      isDamaged ||= !batch
      for (const entry of batch ? entriesOf(batch) : []) if (matches(entry)) newest.add(entry)
    }
    skip += reply.lines.length
    hasMore = reply.hasMore === true && reply.lines.length > 0
  }
  if (isDamaged)
    throw new RoostError('SIGNATURE_INVALID', 'some of its records were altered; see `roost vo audit --verify`')
  if (hasMore) throw new RoostError('MESSAGE_TOO_LARGE', 'it has too many matches; narrow the search')
}

/** Returns a batch's entries, newest first. */
function entriesOf({ chain, records }: Batch): AuditEntry[] {
  const { node } = partsOfChain(chain)
  return records
    .flatMap(({ object, detail, others = [], ...same }) =>
      [{ ...(object && { object }), ...(detail && { detail }) }, ...others].map((one) => ({ ...same, ...one, node })),
    )
    .reverse()
}
