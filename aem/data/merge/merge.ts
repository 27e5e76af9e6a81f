import { gitDirectoryOf, mainFileOf } from '../../../overlay/index.ts'
import { parentOf, TimeSlice } from '../folders/index.ts'
import {
  Destination,
  digestOf,
  download,
  type Decision,
  type DestinationOptions,
  type Download,
  type DownloadOptions,
  type ListedEntry,
  type LocalFile,
  type ResultEntry,
  type ResultSource,
  type ResultUnit,
} from '../results/index.ts'
import { UnitGroups, DivertedGroups, partsOfDatabase, type Group } from './groups.ts'
import { ResultTimes } from './result-times.ts'
import { areBothAppended, decide, decideAsOne, type Action, type Origin, type PathState } from './rules.ts'

/** Stands for contents that equal no others. */
const [UNKNOWN_BASE, UNKNOWN_RESULT] = ['unknown base', 'unknown result']

/** The tree that receives results: what is known about its files, and what it does with those that give way. */
export interface Tree {
  /** Returns whether the tree has moved on from a unit's result, whatever is at its path now. */
  isPast(name: string, unit: ResultUnit): boolean
  /** Returns who wrote a file or, without `local`, why there is none. */
  originOf(name: string, local: LocalFile | undefined, result: Result): Origin
  /** Guesses whether the job got a file as it is now. The lists of 0.4 lack the unchanged main file of a database. */
  looksAsSent(local: LocalFile): boolean
  /** Returns whether a program has a file of a group open, and would go on writing to it after it was replaced. */
  isInUse(group: Group): boolean
  /** Returns whether a file's contents exist elsewhere too. */
  hasCopy(local: LocalFile): Promise<boolean>
  /** Is called once `name` has a result's contents. `previous` is what had the name before. */
  record(name: string, digest: string, listed: Result, previous: LocalFile | undefined): void
  /** Is called just before `result` replaces a file, or the file is deleted. Returns false if it must be set aside instead. */
  release(local: LocalFile, result: ResultEntry | undefined): boolean
  /** Renames a file, and the other parts of its database. */
  setAside(local: LocalFile, parts: readonly LocalFile[], destination: Destination): void
}

export type Result = Pick<ListedEntry, 'entry' | 'unit'>

export interface MergeOptions extends Omit<DestinationOptions, 'policy'> {
  /** Whether the job got its files from this tree. Otherwise its bases say nothing about them. */
  readonly hasBases: boolean
  /** A time that is no older than any file that the job got, by the clock of the tree's other files. */
  readonly sentAtMs?: number | undefined
  /** Leaves out a result that conflicts, instead of giving it the suffix. */
  readonly dropsConflicts?: boolean
}

export interface Conflict {
  readonly origin: Origin
  /** Undefined if it was deleted here. */
  readonly local: LocalFile | undefined
  readonly unit: ResultUnit
}

/**
 * Carries out the merge of one job's results into a tree, by the rules in rules.ts. Each file is decided again just before it
 * is replaced, and a merge that was interrupted can be repeated. Call `plan`, `clearWay`, `download` and `applyDeletions`, in
 * that order.
 */
export class Merge {
  readonly destination: Destination
  /** The files that both sides have changed. */
  readonly conflicts = new Map<string, Conflict>()
  readonly times: ResultTimes
  readonly diverted = new DivertedGroups()
  readonly removed = new Set<string>()
  /** The files that the job deleted, and that stay because they have changed or have no copy. */
  readonly undeleted = new Set<string>()
  /** The roots of the groups that conflict because a local program has them open. Not even force replaces those. */
  readonly inUse = new Set<string>()
  readonly #tree: Tree
  readonly #options: MergeOptions
  readonly #unitGroups = new UnitGroups()
  readonly #units = new WeakMap<ResultEntry, ResultUnit>()
  /** The names that belong to other elements of the array. */
  readonly #taken = new Set<string>()
  /** The results whose names are taken by the other kind of entry: a file for a directory, or the reverse. */
  readonly #obstructed: Result[] = []
  /** The local journals and logs of each database that the job's version replaces. */
  readonly #oldLogs = new Map<string, readonly LocalFile[]>()
  /** The paths that stay as they are, whatever the job has done to them. */
  readonly #kept = new Set<string>()
  /** The old logs whose names the job's own take. */
  readonly #rewrittenLogs = new Set<string>()
  /** Whether the units have exited and listed everything. Otherwise a file that is missing may still exist. */
  #isWhole = false

  constructor(root: string, tree: Tree, options: MergeOptions) {
    this.#tree = tree
    this.#options = options
    this.times = new ResultTimes(options.sentAtMs ?? 0)
    const resultOf = (entry: ResultEntry): Result => ({ entry, unit: this.#units.get(entry)! })
    this.destination = new Destination(root, {
      ...options,
      policy: {
        decide: (local, entry, digest) => this.#decideFile(local, resultOf(entry), digest),
        timeOf: (entry) => this.times.timeOf(entry),
        divert: (name) => this.diverted.rename(name, options.suffix ?? ''),
        setAside: (local) => this.#setAside(local),
        displace: (local, entry) => void (tree.release(local, entry) || options.force || this.#setAside(local)),
        record: (name, digest, entry, previous) => {
          for (const log of this.#takeOldLogs(name)) if (!this.#rewrittenLogs.has(log.name)) this.#remove(log)
          tree.record(name, digest, resultOf(entry), previous)
        },
      },
    })
  }

  /** Finds the conflicts, without changing anything. `entries` are in the order of their names, and then of their units. */
  async plan(entries: Iterable<ListedEntry>): Promise<void> {
    const slice = new TimeSlice()
    const databases = new Map<string, Result>()
    let isWhole = true
    for (const listed of entries) {
      const { entry, unit } = listed
      if (slice.isOver) await slice.next()
      this.#unitGroups.see(listed)
      this.times.see(entry)
      if (!unit.hasExited || isGap(entry)) isWhole = false
      if (entry.type === 'cache' || entry.type === 'skipped' || this.#isSettled(listed)) continue
      if (this.#options.suffix === undefined || this.#unitGroups.variantRootOf(listed) !== undefined) continue
      // The download reports a path that cannot be read, and does not replace it.
      const local = await this.#planPath(listed).catch(() => undefined)
      const mayBePart = local?.isDatabase || entry.type === 'deleted' || mainFileOf(entry.name) !== entry.name
      if (mayBePart && !databases.has(entry.name)) databases.set(entry.name, listed)
    }
    this.times.settle()
    for (const main of new Set([...databases.keys()].map(mainFileOf))) await this.#planDatabase(main, databases)
    this.#isWhole = isWhole
  }

  /** Frees the names that the job has turned from files into directories, or the reverse. */
  async clearWay(entries: Iterable<Result>): Promise<void> {
    if (this.#obstructed.length === 0) return
    for (const { entry, unit } of this.#obstructed) {
      const local = entry.type === 'directory' ? await this.destination.inspect(entry.name, entry.base) : undefined
      if (local) this.#apply(decide(this.#stateOf(local, { entry, unit }, UNKNOWN_RESULT)), local)
    }
    const files = this.#obstructed.filter(({ entry }) => entry.type !== 'directory')
    const names = new Set(files.map(({ entry }) => entry.name))
    const isBelow = (name: string): boolean => name !== '' && (names.has(parentOf(name)) || isBelow(parentOf(name)))
    const below: Result[] = []
    for (const listed of names.size > 0 ? entries : []) if (isBelow(listed.entry.name)) below.push(listed)
    await this.applyDeletions(below)
    for (const name of names) this.destination.removeIfEmpty(name)
  }

  /** Writes some or all of the results. All entries with one name must be in one call, in the order of their units. */
  download(source: ResultSource, entries: readonly ListedEntry[], options: DownloadOptions = {}): Promise<Download> {
    const isDropped = ({ entry: { name } }: ListedEntry): boolean =>
      this.#options.dropsConflicts === true && this.diverted.rootOf(name) !== undefined
    const wanted = entries.filter((listed) => !this.#isSettled(listed) && !isDropped(listed))
    for (const { entry, unit } of wanted) this.#units.set(entry, unit)
    const variantRootOf = (listed: ListedEntry): string | undefined =>
      this.#unitGroups.variantRootOf(listed) ?? (this.#taken.has(listed.entry.name) ? listed.entry.name : undefined)
    return download(source, wanted, this.destination, { ...options, ...(!options.directoryOf && { variantRootOf }) })
  }

  /** Deletes what the job has deleted, unless one of its units wrote it. Call it once all results are here. */
  async applyDeletions(entries: Iterable<Result>): Promise<void> {
    if (!this.#isWhole) return
    const slice = new TimeSlice()
    const deletions = new Map<string, Result>()
    let written: string | undefined
    for (const listed of entries) {
      const { type, name } = listed.entry
      if (type !== 'deleted') written = name
      if (written === name) deletions.delete(name)
      else if (!this.#isSettled(listed) && this.diverted.rootOf(name) === undefined) deletions.set(name, listed)
      if (slice.isOver) await slice.next()
    }
    // Contents go before their directories.
    for (const listed of [...deletions.values()].sort(
      (one, other) => other.entry.name.length - one.entry.name.length,
    )) {
      await this.#delete(listed)
      if (slice.isOver) await slice.next()
    }
  }

  /** Describes each change that another of the job's units has undone, or hidden behind an equal one. Call it last. */
  async listClashes(): Promise<string[]> {
    const { contested, grownAlike } = this.#unitGroups
    const clashes = [...contested].map((name) => `one unit deleted ${name} and another wrote it, so it was kept`)
    for (const [name, { base, sha256 = UNKNOWN_RESULT }] of grownAlike) {
      const start = await this.destination.startOf(name, base!)
      const growth = { base: base!.content ?? UNKNOWN_BASE, start, whole: sha256 }
      // Units that each rewrite a file with more at its end look the same, so the addition cannot safely be repeated.
      if (areBothAppended(growth, growth))
        clashes.push(`several units added the same to ${name}, which has it only once`)
    }
    return clashes
  }

  #isSettled({ entry, unit }: Result): boolean {
    return this.#kept.has(entry.name) || (!this.#options.force && this.#tree.isPast(entry.name, unit))
  }

  async #planPath(listed: Result): Promise<LocalFile | undefined> {
    const { entry, unit } = listed
    const { name, type } = entry
    const stats = this.destination.statsOf(name)
    if (!stats && (type === 'file' || type === 'link')) this.#planAbsent(listed)
    if (!stats || type === 'deleted') return undefined
    if (stats.isDirectory() !== (type === 'directory')) this.#obstructed.push(listed)
    if (stats.isDirectory() || type === 'directory') return undefined
    const local = await this.destination.inspect(name, entry.base)
    const repository = gitDirectoryOf(name)
    if (repository !== undefined && local?.digest !== digestOf(entry))
      this.#divertIfInUse({ kind: 'directory', root: repository })
    if (!local || this.#options.force) return local
    const state = this.#stateOf(local, listed, digestOf(entry) ?? UNKNOWN_RESULT)
    if (decide(state) !== 'conflict') return local
    const { origin } = state
    if (origin === 'sibling') this.#taken.add(name)
    else if (!this.conflicts.has(name)) this.conflicts.set(name, { origin, local, unit })
    const isNew = origin === 'parallel' && this.#unitGroups.hasCreated(unit, parentOf(name))
    const root = repository ?? (isNew ? parentOf(name) : undefined)
    if (root !== undefined) this.diverted.add({ kind: 'directory', root })
    return local
  }

  /** Plans a result whose name is free, which the user may have meant it to be. */
  #planAbsent(listed: Result): void {
    const { entry, unit } = listed
    // A log comes and goes with its database, and a base without contents came from elsewhere.
    const wasSent = (entry.base?.content ?? entry.base?.target) !== undefined && mainFileOf(entry.name) === entry.name
    if (!wasSent || this.#options.force) return
    const state = this.#stateOf(undefined, listed, digestOf(entry) ?? UNKNOWN_RESULT)
    if (decide(state) !== 'conflict') return
    this.conflicts.set(entry.name, { origin: state.origin, local: undefined, unit })
    // If it is a database, its logs must follow it.
    this.diverted.add({ kind: 'database', root: entry.name })
  }

  async #planDatabase(main: string, results: ReadonlyMap<string, Result>): Promise<void> {
    const names = partsOfDatabase(main)
    const hasLogs = names.slice(1).some((name) => results.has(name) || this.destination.statsOf(name))
    if (!hasLogs && !this.#tree.isInUse({ kind: 'database', root: main })) return
    const mainFile =
      this.destination.statsOf(main) && (await this.destination.inspect(main, results.get(main)?.entry.base))
    if (!mainFile?.isDatabase) return
    const { unit } = names.flatMap((name) => results.get(name) ?? [])[0]!
    const isUnlisted = !results.has(main)
    const isAsSent = isUnlisted && this.#tree.looksAsSent(mainFile)
    const parts: PathState[] = []
    const [logs, rewritten] = [[] as LocalFile[], [] as string[]]
    for (const name of names) {
      const entry = results.get(name)?.entry ?? { type: 'deleted', name }
      const local = await this.destination.inspect(name, entry.base)
      // Reading alone changes the shared memory, and creates an empty log.
      const counted = local?.stats.size === 0 ? undefined : local
      const theirs = entry.type === 'deleted' ? undefined : (digestOf(entry) ?? UNKNOWN_RESULT)
      if (local && name !== main && local.digest !== theirs) logs.push(local)
      if (name !== main && theirs !== undefined) rewritten.push(name)
      if (!name.endsWith('-shm') && !(name === main && isUnlisted && isAsSent))
        parts.push(this.#stateOf(counted, { entry, unit }, theirs))
    }
    // Not even force puts a log beside another main file than its own.
    const action = this.#options.force && (!isUnlisted || isAsSent) ? 'take' : decideAsOne(parts)
    const isChanged = action !== 'keep' && parts.some(({ ours, theirs }) => ours !== theirs)
    if (this.#tree.isInUse({ kind: 'database', root: main })) {
      if (!isChanged) for (const name of names) this.#kept.add(name)
      else if (results.get(main)?.entry.type === 'deleted') this.undeleted.add(main)
      if (isChanged) this.#divertIfInUse({ kind: 'database', root: main })
    } else if (action === 'take') {
      for (const { name } of logs) this.conflicts.delete(name)
      for (const name of rewritten) this.#rewrittenLogs.add(name)
      this.#oldLogs.set(main, logs)
    } else if (parts.some(({ origin }) => origin === 'newer')) for (const name of names) this.#kept.add(name)
    else if (action === 'conflict') {
      this.conflicts.set(main, { origin: parts[0]!.origin, local: mainFile, unit })
      this.diverted.add({ kind: 'database', root: main })
      if (results.get(main)?.entry.type === 'deleted') this.undeleted.add(main)
    }
  }

  #divertIfInUse(group: Group): void {
    if (this.inUse.has(group.root) || !this.#tree.isInUse(group)) return
    this.inUse.add(group.root)
    this.diverted.add(group)
  }

  #stateOf(local: LocalFile | undefined, { entry, unit }: Result, theirs: string | undefined): PathState {
    const name = local?.name ?? entry.name
    const ours = local?.digest
    const { base } = this.#options.hasBases && name === entry.name ? entry : {}
    const origin = this.#tree.originOf(name, local, { entry, unit })
    if (!base) return { base: undefined, ours, theirs, origin }
    // A base may be named in another way than a local file, so the destination has compared them.
    return { base: local?.isBase ? ours : (base.content ?? UNKNOWN_BASE), ours, theirs, origin }
  }

  #decideFile(local: LocalFile, result: Result, digest: string): Decision {
    if (this.#options.force || this.#rewrittenLogs.has(local.name)) return 'take'
    // With the same contents on both sides, the decision is about the mode and the time.
    const action = decide(this.#stateOf(local, result, digest === local.digest ? UNKNOWN_RESULT : digest))
    return action === 'conflict' && this.#options.dropsConflicts ? 'keep' : action
  }

  async #delete(listed: Result): Promise<void> {
    const { name, base } = listed.entry
    const stats = this.destination.statsOf(name)
    if (stats?.isDirectory()) return this.destination.removeIfEmpty(name)
    const local = stats && (await this.destination.inspect(name, base))
    if (!local) return
    const state = this.#stateOf(local, listed, undefined)
    const action = decide({ ...state, hasCopy: local.isBase && (await this.#tree.hasCopy(local)) })
    const isConflict = action === 'conflict' && !this.#options.force
    if (isConflict && state.origin === 'parallel')
      this.conflicts.set(name, { origin: 'parallel', local, unit: listed.unit })
    if (isConflict) this.undeleted.add(name)
    else this.#apply(action === 'conflict' ? 'take' : action, local)
  }

  /** Frees a file's name, if the action asks for that. */
  #apply(action: Action, local: LocalFile): void {
    if (action === 'keep' || action === 'conflict') return
    if (!this.destination.isCurrent(local)) this.undeleted.add(local.name)
    else if (action === 'take') this.#remove(local)
    else this.#setAside(local)
  }

  #remove(local: LocalFile): void {
    if (!this.#tree.release(local, undefined)) return this.#setAside(local)
    this.destination.unlink(local.name)
    this.removed.add(local.name)
  }

  #setAside(local: LocalFile): void {
    this.#tree.setAside(local, this.#takeOldLogs(local.name), this.destination)
  }

  /** Returns the logs that would corrupt a database's new version. */
  #takeOldLogs(database: string): LocalFile[] {
    const logs = this.#oldLogs.get(database) ?? []
    this.#oldLogs.delete(database)
    return logs.filter((log) => this.destination.isCurrent(log))
  }
}

function isGap(entry: ResultEntry): boolean {
  return entry.type === 'skipped' ? entry.isError : entry.type === 'file' && entry.isOmitted === true
}
