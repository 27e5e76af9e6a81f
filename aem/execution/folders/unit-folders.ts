import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Log } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { diskError } from '../../data/disk/index.ts'
import {
  parentOf,
  TimeSlice,
  type Entry,
  type Manifest,
  type SnapshotPart,
  type TransferProgress,
} from '../../data/folders/index.ts'
import { bytesText, ENVIRONMENT_ARCHIVE, type Snapshot, type UnitOrder, trustDomainOf } from '../../protocol/index.ts'
import { HOME_NAME } from '../unit-directory.ts'
import {
  amendBaseline,
  baselineTimeOf,
  hasBaseline,
  mayBeRewritten,
  recordBaseline,
  removeBaseline,
  sealResults,
  touchTestOf,
  type RewriteCheck,
  storeBaseline,
  type ContentLookup,
  type Found,
  type Sandbox,
} from '../results/index.ts'
import { Patterns, type ItemLists } from '../staging/index.ts'
import { Remover } from '../system/index.ts'
import { requireNotCancelled, type Unit } from '../unit.ts'
import { OwnInputs } from './own-inputs.ts'
import type { SharedFileSystems } from './shared-file-systems.ts'
import { SpareCopies, type TrackedCopy } from './spare-copies.ts'
import { WorkingCopy, type CheckoutOptions } from './working-copy.ts'

/** What a back end needs to give units their folders. */
export interface FolderAccess {
  readonly shared: SharedFileSystems
  /** The size limit for the copies that are kept for reuse. */
  readonly bytesMax: number
  /** Lets later snapshots of the same owner take their content from a finished unit's results. */
  offerResults(owner: string, sandbox: Sandbox): void
  /** Brings a unit's snapshot to this node, and keeps it there until the result is disposed of. */
  open(
    order: UnitOrder,
    snapshot: Snapshot,
    options: OpenOptions & { readonly part?: SnapshotPart },
  ): Promise<OpenFolder>
}

interface OpenOptions {
  readonly signal: AbortSignal
  readonly onProgress: (progress: TransferProgress) => void
}

interface OpenFolder extends Disposable, Pick<CheckoutOptions, 'read' | 'clone'> {
  readonly manifest: Manifest
}

/** A sandbox that array elements use in turn. */
interface ReusedInputs {
  removeInput(name: string): void
  restore(name: string, write: (path: string) => Promise<void>): Promise<unknown>
}

/** Puts back the files of a folder that an array element has changed or deleted, for the next one. */
export interface InputRestorer extends Disposable {
  restore(name: string, path: string): Promise<void>
}

/** A folder below both limits is copied in a few milliseconds, so its copy is not worth reusing. */
const REUSED_BYTES_MIN = 1024 ** 2
const REUSED_ENTRIES_MIN = 100
/** A baseline is written again once it has this many amendments for each entry, so that they do not pile up. */
const AMENDED_SHARE_MAX = 0.5

interface Dependencies {
  readonly root: string
  readonly log: Log
  readonly folders?: FolderAccess
  /** The node's size limit for a sandbox. */
  readonly diskBytesMax?: number | undefined
  /** Whether units run on other hosts. Their network file system may revise the attributes of a new file. */
  readonly isRemote?: boolean
}

/** Puts a job's folder into each unit's sandbox, and takes the untouched files back when the unit ends. */
export class UnitFolders {
  readonly #dependencies: Dependencies
  readonly #items: ItemLists
  readonly #spares: SpareCopies
  readonly #copies = new WeakMap<Unit, TrackedCopy>()
  /** The divided folders of each cached list of items, by their stored manifests. */
  readonly #ownInputs = new WeakMap<readonly string[], WeakMap<Manifest, OwnInputs>>()

  constructor(dependencies: Dependencies, items: ItemLists) {
    this.#items = items
    const { root, log, folders } = (this.#dependencies = dependencies)
    this.#spares = new SpareCopies(join(root, 'spare'), folders?.bytesMax ?? 0, (cause) =>
      log.debug({ cause }, 'failed to reuse the copy of a folder'),
    )
  }

  /** Creates the unit's home directory, and checks that it may run in place if it asks to. */
  async prepare({ order: { folder }, directory, confinement }: Unit): Promise<void> {
    if (folder?.here) mkdirSync(join(directory!.tmp, HOME_NAME), 0o700)
    if (!folder?.shared) return
    if (confinement)
      throw new RoostError('UNIT_FAILED', 'an isolated unit cannot run on a shared file system; submit it with --copy')
    await this.#access.shared.require(folder.shared.name, folder.directory!)
  }

  /** Fills the unit's empty sandbox from its snapshot, if it has one. */
  async checkOut(unit: Unit): Promise<void> {
    const { folder, items } = unit.order
    if (!folder?.snapshot) return
    if (!items?.ownInput) this.#requireRoom(unit.order, folder.snapshot.bytes)
    try {
      await this.#fill(unit, folder.snapshot, { reuses: true })
    } catch (thrown) {
      requireNotCancelled(unit)
      // A second try recovers from an unusable spare copy, a damaged chunk, and a disk that is full of spare copies.
      const { code } = diskError(thrown, 'cannot copy the folder', 'STORE_FAILED')
      if (code === 'UNIT_FAILED') throw thrown
      if (code === 'DISK_FULL') await this.#spares.clear()
      await new Remover().remove(unit.directory!.work)
      mkdirSync(unit.directory!.work, 0o700)
      await this.#fill(unit, folder.snapshot, { reuses: false })
    }
  }

  /** Records the baseline of a unit whose inputs are in place. If they are only its folder, that needs no scan. */
  async recordBaseline(unit: Unit): Promise<void> {
    const [tracked, directory] = [this.#copies.get(unit), unit.directory!]
    if (tracked?.amendmentsCount === undefined) return recordBaseline(directory, this.contentsOf(unit))
    if (!dropsArchive(unit.order)) return
    const count = await amendBaseline(directory, tracked.copy.forget(ENVIRONMENT_ARCHIVE))
    this.#copies.set(unit, { ...tracked, amendmentsCount: tracked.amendmentsCount + count })
  }

  /** Returns the lookup for the files of a unit's folder. It follows a runner from element to element. */
  contentsOf(unit: Unit): ContentLookup {
    return (name) => this.#copies.get(unit)?.copy.contentOf(name)
  }

  /** Returns whether all that is in the sandbox of a unit that is about to start already belongs to the unit's user. */
  isOwnedByUser(unit: Unit): boolean {
    const [{ workdir }, tracked] = [unit.order, this.#copies.get(unit)]
    if (tracked?.amendmentsCount === undefined) return false
    const { entries, positions } = tracked.copy.manifest
    return workdir === undefined || entries[positions.get(workdir) ?? -1]?.type === 'directory'
  }

  /**
   * Leaves only new, changed, `stage.out` and `stage.upload` files in a finished unit's sandbox. `isReaped` says whether
   * its shim has ended its processes. Never throws.
   */
  async release(unit: Unit, { isReaped }: { readonly isReaped: boolean }): Promise<void> {
    const tracked = this.#copies.get(unit)
    this.#copies.delete(unit)
    if (unit.order.folder?.here) this.#dependencies.folders?.offerResults(unit.order.owner, unit.directory!)
    // The sandbox of a unit that exits for a checkpoint is captured afterwards.
    if (tracked === undefined || unit.order.checkpoint) return
    const [{ copy }, directory] = [tracked, unit.directory!]
    const isRewritten = this.#rewriteCheckOf(unit, copy)
    if (copy.manifest.bytes < REUSED_BYTES_MIN && copy.manifest.entries.length < REUSED_ENTRIES_MIN) {
      // The result service seals the unit again, and reports a failure.
      await sealResults(directory, { isRewritten }).catch(() => {})
      return
    }
    const outputs = unit.order.outputs.length > 0 ? Patterns.of(unit.order.outputs) : undefined
    const uploads = unit.order.uploads?.map(({ name }) => `${name}/`)
    // The parents of an upload count too, because one may be a link to a directory of inputs.
    const isOutput = (path: string): boolean =>
      Boolean(outputs?.matches(path) || uploads?.some((name) => name.startsWith(`${path}/`)))
    const survey = copy.survey(isOutput)
    const baseline = tracked.amendmentsCount === undefined ? undefined : survey.asBaseline()
    // Without a stored list of results, the files that are taken back would look deleted.
    const results = await sealResults(directory, { baseline, observer: survey, isRewritten }).catch(() => undefined)
    if (!results) return
    const keepsStrays = Boolean(outputs || uploads || results.length > 0)
    // Only a PID namespace ends every process. Without one, a container or a build server may keep the files open.
    // The daemon itself writes to the sandbox of a job with tasks.
    const isExposed = tracked.isExposed || !unit.confinement || !isReaped || unit.order.tasks !== undefined
    await this.#spares.put(reuseKey(unit), directory, { ...tracked, isExposed }, (spare) =>
      copy.split(directory.work, spare, survey, { keepsStrays }),
    )
  }

  /** Returns the names of the files that a running unit has rewritten without changing their size, time or mode. */
  async findRewritten(unit: Unit, candidates: readonly Found[]): Promise<Set<string>> {
    const tracked = this.#copies.get(unit)
    const isRewritten = tracked && this.#rewriteCheckOf(unit, tracked.copy)
    const names = new Set<string>()
    for (const found of candidates) if (await isRewritten?.(found)) names.add(found.name)
    return names
  }

  /** Keeps a unit's snapshot open for restoring single files. Throws if it has none. */
  async openRestorer(unit: Unit): Promise<InputRestorer> {
    const { order, confinement, preparation } = unit
    const [tracked, snapshot] = [this.#copies.get(unit), order.folder?.snapshot]
    if (!tracked || !snapshot) throw new Error('the job has no folder')
    // From here on, the runner maintains the baseline.
    this.#copies.set(unit, { ...tracked, amendmentsCount: undefined })
    const stored = await this.#open(order, snapshot, { signal: preparation.signal, onProgress: () => {} })
    return {
      async restore(name, path) {
        if (order.inputs.some((input) => input.name === name)) throw new Error(`${name} was staged separately`)
        await tracked.copy.restore(name, path, { read: stored.read, user: confinement?.user })
      },
      [Symbol.dispose]: () => stored[Symbol.dispose](),
    }
  }

  /** Replaces the own inputs in an idle runner's sandbox with those of its next element. */
  async replaceOwnInputs(unit: Unit, next: Unit, sandbox: ReusedInputs): Promise<void> {
    const { order, preparation } = next
    const [previous, snapshot] = [this.#copies.get(unit), order.folder?.snapshot]
    if (!previous || !snapshot) throw new Error('the job has no folder')
    using stored = await this.#open(order, snapshot, { signal: preparation.signal, onProgress: () => {} })
    const [before, after] = [previous.copy.manifest.positions, stored.manifest.positions]
    this.#copies.delete(unit)
    const removed = [...before.keys()].filter((path) => !after.has(path)).reverse()
    const added = [...after.keys()].filter((path) => !before.has(path))
    for (const name of removed) {
      if (name === order.workdir || order.inputs.some((input) => input.name === name))
        throw new Error(`every element needs ${name}`)
      sandbox.removeInput(name)
    }
    const copy = previous.copy.withManifest(stored.manifest)
    const options = { read: stored.read, user: unit.confinement?.user }
    const slice = new TimeSlice(preparation.signal)
    for (const name of added) {
      await sandbox.restore(name, (path) => copy.restore(name, path, options))
      if (slice.isOver) await slice.next()
    }
    for (const name of new Set([...added, ...[...removed, ...added].map(parentOf)])) {
      if (stored.manifest.entries[after.get(name) ?? -1]?.type !== 'directory') continue
      await sandbox.restore(name, async (path) => copy.restoreTime(name, path))
      if (slice.isOver) await slice.next()
    }
    this.#copies.set(unit, { ...previous, copy, amendmentsCount: undefined })
  }

  clearSpares(): Promise<void> {
    return this.#spares.clear()
  }

  #rewriteCheckOf({ order, directory }: Unit, copy: WorkingCopy): RewriteCheck {
    // A network file system may revise every change time after the checkout, and the whole folder would be read.
    const isSuspect = this.#dependencies.isRemote ? touchTestOf(directory!) : (): boolean => true
    // An element's version has a place of its own, so it is a result even if it equals the input. For other jobs, that changes nothing.
    const countsAsWritten = (found: Found): boolean =>
      order.array !== undefined && mayBeRewritten(found) && found.stats.ctimeMs > baselineTimeOf(directory!)
    return (found) => isSuspect(found) && copy.isRewritten(directory!.work, found, countsAsWritten)
  }

  async #fill(unit: Unit, snapshot: Snapshot, { reuses }: { readonly reuses: boolean }): Promise<void> {
    const { order, directory, confinement, staging } = unit
    const { signal } = unit.preparation
    staging?.reportFolder(0)
    const onProgress = ({ sentBytes }: TransferProgress): void => staging?.reportFolder(sentBytes)
    using stored = await this.#open(order, snapshot, { signal, onProgress })
    const spare = reuses ? this.#spares.take(reuseKey(unit), directory!) : undefined
    const copy = await WorkingCopy.checkOut(directory!.work, stored.manifest, {
      read: stored.read,
      clone: stored.clone,
      user: confinement?.user,
      signal,
      keepsFutureTimes: order.earlierJobs !== undefined,
      previous: spare?.copy,
      isPreviousIntact: spare?.isIntact,
    })
    // Other systems may list a name in another Unicode form than the manifest's.
    const hasExactStamps = process.platform === 'linux' && !this.#dependencies.isRemote
    const isBaseline = hasExactStamps && getsOnlyFolder(order)
    if (!isBaseline) removeBaseline(directory!)
    const amendmentsCount = isBaseline ? await updateBaseline(directory!, copy, spare) : undefined
    this.#copies.set(unit, { copy, isExposed: spare?.isExposed ?? false, amendmentsCount })
  }

  /** Fetches as much of a snapshot as a unit needs. The result's manifest lists only that. */
  async #open(order: UnitOrder, snapshot: Snapshot, options: OpenOptions): Promise<OpenFolder> {
    const { items, array } = order
    if (!items?.ownInput || !array) return this.#openPart(order, snapshot, options)
    const list = await this.#items.listOf(order, items, options.signal)
    const divide = (whole: Manifest): OwnInputs => this.#divide(whole, list, items.columns)
    const fitting = (whole: Manifest): Manifest => {
      const manifest = divide(whole).manifestOf(array.index)
      this.#requireRoom(order, manifest.bytes)
      return manifest
    }
    const selectShared = (whole: Manifest): readonly Entry[] => {
      fitting(whole)
      return divide(whole).shared
    }
    using shared = await this.#openPart(order, snapshot, options, { name: 'shared', select: selectShared })
    const [manifest, own] = [fitting(shared.manifest), divide(shared.manifest).entriesOf(array.index)]
    const part = { name: `/${own[0]?.path ?? ''}`, select: () => own }
    return { ...(await this.#openPart(order, snapshot, options, part)), manifest }
  }

  async #openPart(
    order: UnitOrder,
    snapshot: Snapshot,
    options: OpenOptions,
    part?: SnapshotPart,
  ): Promise<OpenFolder> {
    const stored = await this.#access.open(order, snapshot, { ...options, ...(part && { part }) })
    if (stored.manifest.bytes === snapshot.bytes) return stored
    stored[Symbol.dispose]()
    throw new RoostError('UNIT_FAILED', "the size of the job's folder differs from the size that was signed")
  }

  #divide(whole: Manifest, list: readonly string[], columns: readonly string[] | undefined): OwnInputs {
    const known = this.#ownInputs.get(list) ?? new WeakMap<Manifest, OwnInputs>()
    const divided = known.get(whole) ?? new OwnInputs(whole, list, columns)
    this.#ownInputs.set(list, known.set(whole, divided))
    return divided
  }

  #requireRoom({ limits }: UnitOrder, bytes: number): void {
    const bytesMax = Math.min(limits.diskBytes ?? Infinity, this.#dependencies.diskBytesMax ?? Infinity)
    if (bytes > bytesMax)
      throw new RoostError('UNIT_FAILED', `the job's folder exceeds the disk limit of ${bytesText(bytesMax)}`)
  }

  get #access(): FolderAccess {
    const { folders } = this.#dependencies
    if (folders) return folders
    throw new RoostError('UNIT_FAILED', 'this node cannot fetch folders')
  }
}

/** Returns whether a unit's sandbox holds exactly its folder when its program starts. */
function getsOnlyFolder(order: UnitOrder): boolean {
  const { inputs, remoteInputs, earlierJobs, earlierFiles, service, mounts, overlay } = order
  if (remoteInputs?.length || earlierJobs || earlierFiles || service || mounts || overlay) return false
  return inputs.every(({ name }) => name === ENVIRONMENT_ARCHIVE && dropsArchive(order))
}

/** Returns whether a unit's `ENVIRONMENT_ARCHIVE` is removed once the environment is built. */
function dropsArchive({ envFrom, checkpoint }: UnitOrder): boolean {
  return envFrom !== undefined && !checkpoint
}

/** Makes a copy's stamps the sandbox's baseline, by amending that of a spare. Returns the number of amendments. */
async function updateBaseline(sandbox: Sandbox, copy: WorkingCopy, spare: TrackedCopy | undefined): Promise<number> {
  if (spare?.amendmentsCount !== undefined && hasBaseline(sandbox)) {
    const count = spare.amendmentsCount + (await amendBaseline(sandbox, copy.amendmentsTo(spare.copy)))
    if (count <= AMENDED_SHARE_MAX * copy.manifest.entries.length) return count
  }
  await storeBaseline(sandbox, copy.baseline())
  return 0
}

/** A copy passes only between units of one owner that come from one directory and run as one user. */
function reuseKey({ order, confinement }: Unit): string {
  return JSON.stringify([trustDomainOf(order), order.folder?.directory, order.folder?.here, confinement?.user?.uid])
}
