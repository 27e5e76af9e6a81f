import type { SortedTable } from '../../../overlay/index.ts'
import { EntryNames, type EntryName } from './entry-names.ts'
import type { Right } from './access.ts'
import { placesOfInode, reaches } from './audience.ts'
import { Tree } from './tree.ts'

/** A snapshot's names never change, so its views share one index. A job's mount needs it for each request. */
const NAMES = new WeakMap<object, EntryNames>()

/**
 * A snapshot's tree as members see it. It obeys today's permissions as well as its own: closing an entry, or the one
 * that has taken its name, also closes its earlier versions. An instance serves one request.
 */
export class SnapshotView extends Tree {
  readonly #live: Tree
  readonly #entries: SortedTable<number>
  /** For the inodes that have been found by name, the live inode that has this name now. */
  readonly #namesakes = new Map<number, number>()

  constructor(rows: ConstructorParameters<typeof Tree>[0], above: string, live: Tree) {
    super(rows, above)
    this.#live = live
    this.#entries = rows.entries
  }

  override namesOf(number: number): EntryName[] {
    const names = NAMES.get(this.#entries) ?? new EntryNames(this.#entries)
    NAMES.set(this.#entries, names)
    return names.of(number)
  }

  override entry(directory: number, name: string): number | undefined {
    const number = super.entry(directory, name)
    if (number !== undefined) this.#noteName(directory, name, number)
    return number
  }

  override *entriesAfter(directory: number, after: string): Generator<[string, number], void> {
    for (const [name, number] of super.entriesAfter(directory, after)) {
      this.#noteName(directory, name, number)
      yield [name, number]
    }
  }

  override may(right: Right, number: number, by: number): boolean {
    if (!super.may(right, number, by)) return false
    const now = this.#presentOf(number)
    if (now === undefined || this.ownsVolume(by) || this.#live.owns(now, by)) return true
    // Another member's file does not close the one that it has replaced to its owner.
    if (now !== number && this.owns(number, by)) return true
    return placesOfInode(this.#live, now).some((place) => reaches(this.#live, place, by, right))
  }

  #noteName(directory: number, name: string, number: number): void {
    const now = this.#live.entry(this.#presentOf(directory) ?? directory, name)
    if (now !== undefined && this.#live.inode(now).type === this.inode(number).type) this.#namesakes.set(number, now)
  }

  #presentOf(number: number): number | undefined {
    return this.#live.has(number) && this.#live.inode(number).linksCount > 0 ? number : this.#namesakes.get(number)
  }
}
