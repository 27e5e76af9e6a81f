import { peersOf, weigh, type Entry, type GroupConfiguration, type SnapshotMeta } from '../model/index.ts'

interface IndexedConfiguration {
  readonly index: number
  readonly configuration: GroupConfiguration
}

const EMPTY_CONFIGURATION: GroupConfiguration = { voters: [], learners: [] }

/**
 * The in-memory log, from the last compaction point (the base) onwards. It also tracks the configuration: the newest
 * one in the log applies, committed or not (dissertation 4.1), and is reverted if its entry is truncated.
 */
export class ReplicaLog {
  #baseIndex = 0
  #baseTerm = 0
  #entries: Entry[] = []
  #weights: number[] = []
  #weight = 0
  /** The configurations in log order, starting with the one in effect at the base. */
  #configurations: IndexedConfiguration[] = [{ index: 0, configuration: EMPTY_CONFIGURATION }]

  constructor(snapshot?: SnapshotMeta, entries: readonly Entry[] = []) {
    if (snapshot) this.reset(snapshot)
    this.append(entries.filter(({ index }) => index > this.#baseIndex))
  }

  /** The index of the last compacted entry. Only its term is still known. */
  get baseIndex(): number {
    return this.#baseIndex
  }

  get lastIndex(): number {
    return this.#baseIndex + this.#entries.length
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#baseTerm
  }

  /** The total weight of the entries in memory. */
  get weight(): number {
    return this.#weight
  }

  /** The newest configuration, committed or not. */
  get configuration(): GroupConfiguration {
    return this.#configurations.at(-1)!.configuration
  }
  get configurationIndex(): number {
    return this.#configurations.at(-1)!.index
  }

  /** Returns the configuration in effect at `index`, which must not precede the base. */
  configurationAt(index: number): IndexedConfiguration {
    return this.#configurations.findLast((placed) => placed.index <= index) ?? this.#configurations[0]!
  }

  /** Returns the configuration in effect at `index` and all later ones. */
  configurationsSince(index: number): GroupConfiguration[] {
    const first = this.configurationAt(index).index
    return this.#configurations.filter((placed) => placed.index >= first).map(({ configuration }) => configuration)
  }

  /** Returns whether any configuration in the log includes the peer. */
  knows(peer: string): boolean {
    return this.#configurations.some(({ configuration }) => peersOf(configuration).includes(peer))
  }

  at(index: number): Entry | undefined {
    return this.#entries[index - this.#baseIndex - 1]
  }

  /** Returns the term at `index`, or undefined if that is before the base or past the end. */
  termAt(index: number): number | undefined {
    return index === this.#baseIndex ? this.#baseTerm : this.at(index)?.term
  }

  /** Appends consecutive entries, which must start at `lastIndex + 1`. */
  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const weight = weigh(entry, Infinity)
      this.#entries.push(entry)
      this.#weights.push(weight)
      this.#weight += weight
      if (entry.type === 'members')
        this.#configurations.push({ index: entry.index, configuration: entry.configuration })
    }
  }

  /** Drops the entries from `index` on. */
  truncate(index: number): void {
    const count = Math.max(0, index - this.#baseIndex - 1)
    this.#entries.splice(count)
    for (const weight of this.#weights.splice(count)) this.#weight -= weight
    while (this.configurationIndex >= index && this.#configurations.length > 1) this.#configurations.pop()
  }

  /** Returns entries starting at `from`, within the limits. The first entry is exempt from the weight limit. */
  slice(from: number, { weightMax, countMax }: { readonly weightMax: number; readonly countMax: number }): Entry[] {
    const start = from - this.#baseIndex - 1
    let end = start
    let weight = 0
    while (end < this.#entries.length && end - start < countMax) {
      weight += this.#weights[end]!
      if (end > start && weight > weightMax) break
      end++
    }
    return this.#entries.slice(start, end)
  }

  /** Returns the weight of an entry, which must still be in memory. */
  weightAt(index: number): number {
    return this.#weights[index - this.#baseIndex - 1]!
  }

  /** Discards entries up to `index`, except for the newest of them up to a total of `keepWeight`. */
  compact(index: number, keepWeight: number): void {
    let through = index
    let kept = 0
    while (through > this.#baseIndex) {
      kept += this.#weights[through - this.#baseIndex - 1]!
      if (kept > keepWeight) break
      through--
    }
    const count = through - this.#baseIndex
    if (count <= 0) return
    this.#baseTerm = this.termAt(through)!
    this.#baseIndex = through
    this.#entries.splice(0, count)
    for (const weight of this.#weights.splice(0, count)) this.#weight -= weight
    const standing = this.configurationAt(through)
    this.#configurations = [standing, ...this.#configurations.filter((placed) => placed.index > through)]
  }

  /** Replaces the log with an empty one that starts after the snapshot. */
  reset({ index, term, configuration }: SnapshotMeta): void {
    this.#baseIndex = index
    this.#baseTerm = term
    this.#entries = []
    this.#weights = []
    this.#weight = 0
    this.#configurations = [{ index, configuration }]
  }

  /**
   * Returns the last index at or before `index` whose term is at most `term`, or undefined if it precedes the base.
   * Terms never decrease along a log, so this is the last point at which two logs can match.
   */
  lastAtMost(index: number, term: number): number | undefined {
    let at = Math.min(index, this.lastIndex)
    while (at >= this.#baseIndex && this.termAt(at)! > term) at--
    return at < this.#baseIndex ? undefined : at
  }
}
