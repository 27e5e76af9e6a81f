import { rmdirSync, unlinkSync } from 'node:fs'
import { diskPath, parentOf, TimeSlice, type Manifest } from '../../data/folders/index.ts'
import { isInCache, visitAll, type Baseline, type ScanObserver, type Stamp, type Visit } from '../results/index.ts'
import type { Stamps } from './stamps.ts'

/** What a scan found at an entry's path. An `ALTERED` directory is usable once it has its attributes again. */
const [UNSEEN, UNUSABLE, ALTERED, INTACT] = [0, 1, 2, 3]

/**
 * What one scan has found in a working copy: which entries of the manifest another unit may use, and the strays, which
 * it must not see. The scan is usually the one that looks for a unit's results.
 */
export class Survey implements ScanObserver {
  /** Everything but directories that is new, changed or wanted. */
  readonly strayFiles: string[] = []
  /** The symbolic links among them. */
  readonly strayLinks = new Set<string>()
  /** The directories that the manifest lacks, parents first. */
  readonly strayDirectories: string[] = []
  /** The directories of the manifest that are wanted. */
  readonly wantedDirectories: string[] = []
  readonly #manifest: Manifest
  readonly #stamps: Stamps
  readonly #isWanted: (path: string) => boolean
  readonly #states: Uint8Array
  /** The directories that the scan for results does not enter. */
  readonly #caches: string[] = []
  #hasEnded = false
  #problem: string | undefined

  /** An entry for which `isWanted` is true counts as a stray even if it is untouched. */
  constructor(manifest: Manifest, stamps: Stamps, isWanted: (path: string) => boolean = () => false) {
    this.#manifest = manifest
    this.#stamps = stamps
    this.#isWanted = isWanted
    this.#states = new Uint8Array(manifest.entries.length)
  }

  see(visit: Visit): void {
    const { name } = visit
    const at = this.#manifest.positions.get(name)
    if (at !== undefined) this.#states[at] = UNUSABLE
    if ('problem' in visit) {
      this.#problem ??= `${name}: ${visit.problem}`
      return
    }
    const { stats, isPruned } = visit
    const isWanted = this.#isWanted(name)
    if (stats.isDirectory()) {
      if (isPruned) this.#caches.push(name)
      if (at === undefined || this.#manifest.entries[at]!.type !== 'directory') this.strayDirectories.push(name)
      else {
        this.#states[at] = this.#stamps.matches(at, stats) ? INTACT : ALTERED
        if (isWanted) this.wantedDirectories.push(name)
      }
    } else if (at !== undefined && this.#stamps.matches(at, stats) && stats.nlink === 1 && !isWanted)
      this.#states[at] = INTACT
    else {
      this.strayFiles.push(name)
      if (stats.isSymbolicLink()) this.strayLinks.add(name)
    }
    if (isWanted && stats.isSymbolicLink()) this.#problem ??= `the output ${name} may be a link to an input`
  }

  end(): void {
    this.#hasEnded = true
  }

  /** Scans a whole copy that no scan for results has shown to this survey. */
  async scan(root: string): Promise<void> {
    await visitAll(root, '', this)
    this.end()
  }

  /** Scans what the scan for results has left out. Throws if the copy cannot be reused. */
  async complete(root: string): Promise<void> {
    if (!this.#hasEnded) throw new Error('the scan of the sandbox ended early')
    for (const cache of this.#caches.splice(0)) await visitAll(root, cache, this)
    if (this.#problem !== undefined) throw new Error(this.#problem)
  }

  /** Removes the strays, which leaves only entries of the manifest. */
  async removeStrays(root: string): Promise<void> {
    const slice = new TimeSlice()
    this.strayLinks.clear()
    const lists = [
      [this.strayFiles.splice(0), unlinkSync],
      [this.strayDirectories.splice(0).reverse(), rmdirSync],
    ] as const
    for (const [paths, remove] of lists)
      for (const path of paths) {
        remove(diskPath(`${root}/${path}`))
        const parent = this.#manifest.positions.get(parentOf(path))
        if (parent !== undefined && this.#states[parent] === INTACT) this.#states[parent] = ALTERED
        if (slice.isOver) await slice.next()
      }
  }

  /** Returns whether the entry at a position is on disk once the strays are removed. */
  has(at: number): boolean {
    return this.#states[at]! >= ALTERED
  }

  isAltered(at: number): boolean {
    return this.#states[at] === ALTERED
  }

  /** Returns the copy's stamps as the baseline of the scan that this survey observes. */
  asBaseline(): Baseline {
    const { entries, positions } = this.#manifest
    return {
      get: (name) => {
        const at = positions.get(name)
        return at === undefined ? undefined : this.#stamps.forBaseline(at, entries[at]!)
      },
      // `see` has noted the name.
      markSeen() {},
      [Symbol.iterator]: () => this.#unseen(),
    }
  }

  *#unseen(): Generator<[string, Stamp], void, void> {
    for (let at = this.#states.indexOf(UNSEEN); at >= 0; at = this.#states.indexOf(UNSEEN, at + 1)) {
      const entry = this.#manifest.entries[at]!
      const stamp = this.#stamps.forBaseline(at, entry)
      if (stamp && !isInCache(entry.path)) yield [entry.path, stamp]
    }
  }
}
