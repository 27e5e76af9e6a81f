import { dirname, join } from 'node:path'
import { RoostError, type Plain } from '../../../overlay/index.ts'
import type { Output } from '../../../overlay/contract/index.ts'
import { missingOutputs, missingOutputsText } from '../../data/disk/index.ts'
import type { Merge, UserFolder } from '../../data/merge/index.ts'
import { cachesIn, unitLabel, type Download, type Listing, type ResultUnit } from '../../data/results/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { shortId } from '../../client/index.ts'
import { missingUnitsError } from './plan.ts'

/** How many names a summary shows, and how many warnings are printed. `--json` has everything. */
const NAMES_SHOWN_MAX = 5
const WARNINGS_COUNT_MAX = 50

type UnitFields = { readonly element?: number; readonly unit: number }
type Named = UnitFields & { readonly name: string }

/** Collects what was fetched and what was not, warns about the latter, and decides the command's error. */
export class FetchReport {
  readonly files: (Named & { readonly bytes: number; readonly path: string })[] = []
  readonly #skipped: (Named & { readonly reason: string })[] = []
  /** `path` is where the job's version was kept. */
  readonly #conflicts: (Named & { readonly cause: 'local' | 'units'; readonly path?: string })[] = []
  readonly #deleted = new Set<string>()
  readonly #removed = new Set<string>()
  /** `path` is where the previous version was kept. */
  readonly #kept: { readonly name: string; readonly path: string }[] = []
  /** `path` is where the previous version is kept for a while, outside the folder. */
  readonly #displaced: { readonly name: string; readonly path: string }[] = []
  /** The files that a job which ran in parallel wrote too, each with that job. */
  readonly #contested = new Map<string, string>()
  readonly #output: Output
  readonly #printsPaths: boolean
  readonly #deletedHere = new Set<string>()
  readonly #inUse = new Set<string>()
  /** The groups of the merge that was added last. */
  #diverted: Merge['diverted'] | undefined
  #warningsCount = 0
  #error: RoostError | undefined

  constructor(output: Output, { printsPaths }: { readonly printsPaths: boolean }) {
    this.#output = output
    this.#printsPaths = printsPaths
  }

  addListing(plan: ResultPlan, { failures, unmatched }: Listing): void {
    for (const { unit, error } of failures) {
      if (plan.units.length > 1) this.#warn(`${unitLabel(unit)}: ${error.message}`)
      this.fail(error)
    }
    this.fail(missingUnitsError(plan))
    if (unmatched.length === 0) return
    const message = `no unit has an output file ${unmatched.map((name) => JSON.stringify(name)).join(' or ')}`
    const hint = `see what the job wrote with \`roost get ${shortId(plan.id)} --list\``
    this.fail(new RoostError('RECORD_NOT_FOUND', message, { hint }))
  }

  /** Reports the declared outputs that are not in the listing. It is an error only if the job has succeeded. */
  addMissing(plan: ResultPlan, outputs: readonly string[], { entries }: Listing, isWholeJob: boolean): void {
    const report = (missing: readonly string[], whose = ''): void => {
      if (missing.length === 0) return
      const message = whose + missingOutputsText(missing)
      const hint = `see what the job wrote with \`roost get ${shortId(plan.id)} --list\`; write an optional output as {NAME,}`
      if (plan.hasOutputs && !this.#error) this.fail(new RoostError('RECORD_NOT_FOUND', message, { hint }))
      else this.#warn(message)
    }
    const names = entries.map(({ entry }) => entry.name)
    report(missingOutputs(outputs, names, isWholeJob))
    if (names.length === 0 || plan.folder || !plan.hasOutputs) return
    const productive = new Set(entries.map(({ unit }) => unit.element))
    for (const unit of plan.units)
      if (unit.index === 0 && !productive.has(unit.element))
        report(missingOutputs(outputs, [], false), `${unitLabel(unit)}: `)
  }

  addDownload(
    plan: ResultPlan,
    { placed, skipped }: Download,
    { to, force }: { readonly to: string; readonly force: boolean | undefined },
  ): void {
    for (const { unit, entry, placement } of placed) {
      if (placement.outcome === 'refused') continue
      const path = join(to, placement.name)
      this.files.push({ ...unitFields(unit), name: entry.name, bytes: entry.type === 'file' ? entry.bytes : 0, path })
      if (this.#printsPaths) this.#output.line(path)
    }
    for (const { unit, entry, reason, error } of skipped) {
      const whose = plan.units.length > 1 ? ` of ${unitLabel(unit)}` : ''
      const message = `skipped ${JSON.stringify(entry.name)}${whose}: ${reason}`
      this.#warn(message)
      this.#skipped.push({ ...unitFields(unit), name: entry.name, reason })
      if (error) this.fail(new RoostError(error.code, `not all output files were fetched: ${message}`, { ...error }))
    }
    this.#addLocalConflicts(plan, placed, to)
    const names = this.#addVariants(placed, to)
    const hint = ownNamesHint(plan)
    if (names.length > 0 && !force)
      this.fail(
        new RoostError('CONFLICT', `units wrote different contents to ${filesText(names.length, names)}`, { hint }),
      )
  }

  addClashes(plan: ResultPlan, clashes: readonly string[]): void {
    for (const text of clashes) {
      if (this.#error) this.#warn(text)
      this.fail(new RoostError('CONFLICT', text, { hint: `${ownNamesHint(plan)}, or accept this with --force` }))
    }
  }

  /** Reports the local files that were renamed, removed or replaced. `displacedTo` has their previous versions. */
  addMerge({ removed, conflicts, diverted, inUse }: Merge, folder: UserFolder, to: string, displacedTo = ''): void {
    const { kept, displaced } = folder
    this.#diverted = diverted
    for (const root of inUse) this.#inUse.add(root)
    for (const [name, { origin, local }] of conflicts) {
      if (!local) this.#deletedHere.add(name)
      const job = origin === 'parallel' ? folder.writerOf(name) : undefined
      if (job) this.#contested.set(diverted.rootOf(name) ?? name, job)
    }
    for (const { name, keptAs, isEdited } of kept) {
      const path = join(to, keptAs)
      this.#kept.push({ name, path })
      const version = isEdited ? 'your edited version' : 'the earlier version'
      this.#warn(`${version} of ${join(to, name)} is kept as ${path}`)
    }
    for (const name of removed) this.#removed.add(name)
    const reasonOf = (name: string): string =>
      folder.outdated.has(name) ? 'only an earlier run wrote' : 'the job deleted'
    const { moved = [], gone = [] } = Object.groupBy(removed, (name) => (folder.moved.has(name) ? 'moved' : 'gone'))
    if (moved.length > 0) this.#output.progress(`moved into the directory of its item: ${someOf(moved.sort())}`)
    for (const [reason, names] of Map.groupBy(gone, reasonOf))
      this.#output.progress(`removed what ${reason}: ${someOf(names.sort())}`)
    for (const name of displaced) this.#displaced.push({ name, path: join(displacedTo, name) })
    if (displaced.length > 0)
      this.#output.progress(`previous versions of ${someOf(displaced.toSorted())} are in ${displacedTo}`, 'warning')
  }

  /** Reports the changes that were not applied: caches, and deletions that conflict. */
  addLeftBehind({ id, folder }: ResultPlan, { entries }: Listing, { undeleted }: Merge): void {
    // A deleted directory has no base.
    for (const { entry } of entries) if (folder && entry.type === 'deleted' && entry.base) this.#deleted.add(entry.name)
    if (undeleted.size > 0) {
      const names = [...undeleted].sort()
      const message = `the job deleted ${filesText(names.length, names)}, but your version ${names.some((name) => this.#inUse.has(name)) ? 'is open in a program' : 'exists only here'} and was kept`
      const hint = `delete yours too, or let \`roost get ${shortId(id)} --force\` do that`
      if (this.#error) this.#warn(message)
      this.fail(new RoostError('CONFLICT', message, { hint }))
    }
    const caches = cachesIn(entries)
    if (caches.length > 0)
      this.#output.progress(
        `left behind: ${someOf(caches)}, which the job may not have changed; caches and repositories come only with \`roost get ${shortId(id)} PATH\``,
        'warning',
        // A repository may hold new commits each time.
        caches.some((name) => name.endsWith('.git')) ? undefined : `left behind ${folder?.directory} ${caches.join()}`,
      )
  }

  /** Records a failure. The first one becomes the command's error. */
  fail(error: RoostError | undefined): undefined {
    this.#error ??= error
  }

  get isComplete(): boolean {
    return this.#error === undefined
  }

  throwIfIncomplete(data: Readonly<Record<string, Plain>> = { skipped: [], ...this.toJSON() }): void {
    const error = this.#error
    if (error) throw new RoostError(error.code, error.message, { ...error, cause: error, data })
  }

  toJSON(): Readonly<Record<string, Plain>> {
    return {
      files: this.files,
      ...(this.#skipped.length > 0 && { skipped: this.#skipped }),
      ...(this.#conflicts.length > 0 && { conflicts: this.#conflicts }),
      ...(this.#deleted.size > 0 && { deleted: [...this.#deleted] }),
      ...(this.#removed.size > 0 && { removed: [...this.#removed] }),
      ...(this.#kept.length > 0 && { kept: this.#kept }),
      ...(this.#displaced.length > 0 && { displaced: this.#displaced }),
    }
  }

  #addLocalConflicts({ id }: ResultPlan, placed: Download['placed'], to: string): void {
    const conflicts = placed.filter(({ name, placement }) => placement.outcome === 'refused' || placement.name !== name)
    const reported = new Set<string>()
    for (const { unit, entry, name, placement } of conflicts) {
      const path = join(to, placement.name)
      const root = this.#diverted?.rootOf(name) ?? name
      const local = join(to, root)
      const isKept = placement.outcome !== 'refused'
      this.#conflicts.push({ ...unitFields(unit), name: entry.name, cause: 'local', ...(isKept && { path }) })
      if (reported.has(root)) continue
      reported.add(root)
      const keptAs = placement.name.slice(0, placement.name.length - (name.length - root.length))
      const other = this.#contested.get(root)
      const reason = other
        ? `was also written by job ${shortId(other)}, whose results this job did not get`
        : this.#deletedHere.has(root)
          ? 'was deleted here while the job changed it'
          : this.#inUse.has(root)
            ? 'is open in a program here'
            : conflictReason(root, keptAs, entry.base)
      if (isKept) this.#warn(`${local} ${reason}; the job's version is ${join(to, keptAs)}`)
      else {
        if (conflicts.length > 1) this.#warn(`${local} already exists`)
        this.fail(new RoostError('CONFLICT', `${local} already exists`, { hint: 'use --force to overwrite it' }))
      }
    }
    const rootOf = (name: string): string | undefined => this.#diverted?.rootOf(name)
    const others = conflicts.filter(({ name, placement }) => rootOf(name) || !isBelowObstacle(name, placement.name))
    const isUnsent = others.some(({ entry, name }) => !entry.base && !this.#contested.has(rootOf(name) ?? name))
    const advice =
      (others.length < conflicts.length
        ? ', which writes through your links to directories; move anything else out of the way'
        : '') + (isUnsent ? '; to let a job update a file, send it with --in' : '')
    const hint = [...reported].some((root) => this.#inUse.has(root))
      ? `close the program, and repeat \`roost get ${shortId(id)}\``
      : `compare them, or take the job's with \`roost get ${shortId(id)} --force\`${advice}`
    if (conflicts.length > 0)
      this.fail(new RoostError('CONFLICT', `kept both versions of ${filesText(conflicts.length)}`, { hint }))
  }

  /** Reports the names that have several versions, and returns them. */
  #addVariants(placed: Download['placed'], to: string): string[] {
    const variants = Map.groupBy(
      placed.filter(({ variantOf }) => variantOf !== undefined),
      ({ variantOf }) => variantOf!,
    )
    for (const [root, others] of variants) {
      const roots = new Set<string>()
      for (const { unit, entry, placement } of others) {
        const path = join(to, placement.name)
        this.#conflicts.push({ ...unitFields(unit), name: entry.name, path, cause: 'units' })
        roots.add(path.slice(0, path.length - (entry.name.length - root.length)))
      }
      this.#warn(`${join(to, root)} is the first of ${roots.size + 1} versions; also kept: ${someOf([...roots])}`)
    }
    return [...variants.keys()]
  }

  #warn(text: string): void {
    if (++this.#warningsCount <= WARNINGS_COUNT_MAX) this.#output.progress(text, 'warning')
    else if (this.#warningsCount === WARNINGS_COUNT_MAX + 1)
      this.#output.progress('further warnings are not shown; --json lists all files', 'warning')
  }
}

function ownNamesHint({ isArray }: ResultPlan): string {
  return `give each unit its own file names, for example with $ROOST_${isArray ? 'ARRAY_' : ''}INDEX`
}

/** Returns whether a result is in another directory, because a link or a file has the name of its own. */
function isBelowObstacle(wanted: string, actual: string): boolean {
  return dirname(wanted) !== dirname(actual)
}

function conflictReason(wanted: string, actual: string, base: object | undefined): string {
  if (isBelowObstacle(wanted, actual)) return 'is below a link or a file here'
  return base ? 'has changed here since the job was submitted' : 'exists here but was not sent with the job'
}

export function unitFields({ element, index }: ResultUnit): UnitFields {
  return { ...(element !== undefined && { element }), unit: index }
}

/** Returns a text such as `2 files`, or `2 files (a, b)` with names. */
export function filesText(count: number, names?: readonly string[]): string {
  return `${count} ${count === 1 ? 'file' : 'files'}${names ? ` (${someOf(names)})` : ''}`
}

export function someOf(names: readonly string[]): string {
  const restCount = names.length - NAMES_SHOWN_MAX
  return names.slice(0, NAMES_SHOWN_MAX).join(', ') + (restCount > 0 ? ` and ${restCount} more` : '')
}
