import { RoostError, type PeerId, type SortedTable } from '../../../overlay/index.ts'
import { MERGED_COUNT_MAX } from './merge-messages.ts'
import type { Authorization } from './node-authorizations.ts'

/** How long a node that merges may act for the volume's owner before it has to ask again, in group time. */
const MERGE_MS = 600_000
const MARK: Authorization = { untilMs: 0, saidMs: 0 }

type LogEnd = Readonly<Record<'lastIndex' | 'lastTerm', number>>

/** What a catalog remembers of its rebuilds. It is written into the state from which a generation starts. */
export class RebuildRecords {
  readonly #rows: SortedTable<Authorization>

  /** Shares the table of node authorisations, using keys that cannot be node ids. It outlives the volume. */
  constructor(rows: SortedTable<Authorization>) {
    this.#rows = rows
  }

  /** Records who ordered a generation, so that the order stays valid when the volume gets another owner. */
  addOrder(successor: string, owner: PeerId): void {
    this.#rows.set(`rebuilt/${successor}/${owner}`, MARK)
  }

  hasOrder(successor: string, owner: PeerId): boolean {
    return this.#rows.get(`rebuilt/${successor}/${owner}`) !== undefined
  }

  addFormerReplica(volume: string, node: PeerId): void {
    this.#rows.set(`former/${volume}/${node}`, MARK)
  }

  /** Records the end of a node's set-aside log, which has been merged. The row's two numbers hold its index and term. */
  addMerged(source: string, node: PeerId, { lastIndex, lastTerm }: LogEnd): void {
    this.#rows.set(`merged/${source}/${node}`, { untilMs: lastIndex, saidMs: lastTerm })
  }

  mergedOf(source: string): LogEnd[] {
    const prefix = `merged/${source}/`
    const ends: LogEnd[] = []
    for (const [key, { untilMs: lastIndex, saidMs: lastTerm }] of this.#rows.entriesFrom(prefix)) {
      if (!key.startsWith(prefix) || ends.length === MERGED_COUNT_MAX) break
      ends.push({ lastIndex, lastTerm })
    }
    return ends
  }

  /** Lets a node act for the volume's owner if it had a replica before a rebuild, and so was trusted with all of it. */
  authorizeMerge(volume: string, { node, owner, atMs }: Record<'node' | 'owner', PeerId> & { atMs: number }): void {
    if (!this.#rows.get(`former/${volume}/${node}`))
      throw new RoostError(
        'SIGNATURE_REQUIRED',
        "the catalog does not know this machine as one of the volume's replicas",
      )
    const { untilMs, saidMs } = this.#rows.get(`${node}/${owner}`) ?? MARK
    this.#rows.set(`${node}/${owner}`, { untilMs: Math.max(untilMs, atMs + MERGE_MS), saidMs })
  }
}
