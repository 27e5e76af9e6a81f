import { fromString } from 'uint8arrays/from-string'
import { asRoostError, Abort, RoostError, type PeerId } from '../../../overlay/index.ts'
import { below, FILE_TYPE, type Catalog, type Entry, type MountPlace, type Stat } from '../catalog/index.ts'
import {
  nodeName,
  VolumeSession,
  type Collector,
  type DataHost,
  type FileReader,
  type FileWriter,
  type ObjectStore,
  type Volume,
} from '../data/index.ts'
import {
  branchEntry,
  branchOf,
  mergeBranch,
  splitPath,
  type Branch,
  type BranchEntry,
  type CatalogBranch,
  type MergeReport,
  type Trees,
} from '../merge/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import type { Alias, BranchStorage, Identity, RefusedPart } from './branch-storage.ts'
import type { Successor } from './inode-aliases.ts'
import { isBranchInode, isBranchSerial, type OfflineBranch } from './offline-branch.ts'
import { mayCopy, withReadRights } from './read-rights.ts'

/** A path that is refused for one of these reasons is tried again later, and the branch stays. */
const PASSING: ReadonlySet<string> = new Set(['STORES_UNREACHABLE', 'ESTALE', 'EAGAIN'])
/** These refuse a member everything. */
const SHUT_OUT: ReadonlySet<string> = new Set(['DENIED', 'NOT_MEMBER', 'CREDENTIAL_REVOKED'])

export interface ReintegrationDependencies {
  readonly host: DataHost
  readonly storage: BranchStorage
  readonly store: ObjectStore
  readonly collector: Pick<Collector, 'isRemoved'>
  readonly reader: FileReader
  readonly writer: FileWriter
}

/** A state of the branch that has been merged. */
interface Pass {
  readonly tip: Catalog
  readonly changesCount: number
  readonly branch: Branch
  readonly report: MergeReport
  /** The live paths of the entries that have not kept their names. */
  readonly redirects: ReadonlyMap<string, string>
  /** Those of them that are the same files as before, which the live side has renamed. */
  readonly followed: ReadonlySet<string>
  isTraced: boolean
}

/**
 * Takes one branch to the grid. Each pass merges a copy of the tip, so programs can go on writing meanwhile. The next
 * pass starts from that copy, and needs to know which live files it has become.
 */
export class Reintegration {
  conflictsCount = 0
  readonly #dependencies: ReintegrationDependencies
  readonly #source: OfflineBranch
  readonly #volume: () => Volume
  /** The live files that have taken over the branch's paths. */
  readonly #byPath = new Map<string, Alias>()
  /** The same by the branch's inodes, for files that are renamed later. */
  readonly #byShown = new Map<number, Alias>()
  /** The live files that mounts may take for the branch's inodes. */
  readonly #byInode = new Map<number, Successor>()
  #last: Pass | undefined

  constructor(dependencies: ReintegrationDependencies, source: OfflineBranch, volume: () => Volume) {
    this.#dependencies = dependencies
    this.#source = source
    this.#volume = volume
  }

  get moves(): Successor[] {
    return [...this.#byInode.values()]
  }

  /** Merges the changes since the last pass. What the grid refuses for good is kept in recovered files. */
  async run(): Promise<void> {
    const { host, reader, writer: fileWriter } = this.#dependencies
    const { writer, word, changesCount, isMounted, name } = this.#source
    const isMerged = this.#last?.changesCount === changesCount
    if (!writer || (isMerged && (this.#last?.isTraced || !isMounted))) return
    const volume = new VolumeSession(this.#volume(), { id: writer, ...(word && { word }), bypassesBranch: true }, host)
    const tip = this.#source.copyTip()
    const isRemoved = await this.#isRemoved()
    if (!isRemoved) await this.#trace(volume)
    if (isMerged) return
    const read: CatalogBranch['read'] = (object) => this.#read(volume, object)
    // If the volume is gone, so is all that earlier passes have merged.
    const base = !isRemoved && this.#last ? this.#source.copyTip(this.#last.tip) : this.#source.copyBase()
    const states = { base, branch: tip, machine: nodeName(host, host.self), read }
    const branch = this.#inLiveNumbers(withReadRights(branchOf(states), states, writer))
    const trees: Trees = {
      base: base.tree,
      now: tip.tree,
      liveInode: (inode) => this.#byShown.get(inode)?.actual.inode ?? inode,
      earlierNames: (inode) => this.#source.history.namesGivenAfter(this.#last?.changesCount ?? 0, inode),
    }
    const redirects = new Map<string, string>()
    const followed = new Set<string>()
    const onRedirected = (path: string, livePath: string, isMoved = false): void => {
      redirects.set(path, livePath)
      if (isMoved) followed.add(path)
      else followed.delete(path)
    }
    const report = isRemoved
      ? refuseAll(branch, new RoostError('VOLUME_NOT_FOUND', `volume ${name} was removed`))
      : await mergeBranch(
          { ...this.#withHistory(branch, states, writer), author: writer, trees, onRedirected },
          {
            volume,
            reader,
            writer: fileWriter,
            signal: new Abort(),
          },
        ).catch((thrown: unknown) => {
          if (!SHUT_OUT.has(asRoostError(thrown).code)) throw thrown
          return refuseAll(branch, asRoostError(thrown))
        })
    const passing = report.refused.find(({ code }) => PASSING.has(code))
    if (passing) throw new RoostError(passing.code, passing.reason)
    await this.#recover(branch, report.refused)
    this.conflictsCount += report.conflicts.length
    this.#last = { tip, changesCount, branch, report, redirects, followed, isTraced: isRemoved }
    if (this.#source.isMounted) await this.#trace(volume)
  }

  async #isRemoved(): Promise<boolean> {
    const { name, header } = this.#source
    if (await this.#dependencies.collector.isRemoved(header.volume, { orTrashed: true })) return true
    if ((await this.#volume().info()).id === header.volume) return false
    throw new RoostError('CONFLICT', `another volume has the name ${name}, and the first is not known to be removed`)
  }

  /** Reads from the local store if possible, because the grid may no longer give this member access. */
  async #read(
    volume: VolumeSession,
    object: { readonly hash: string; readonly stores: readonly PeerId[]; readonly path: string },
  ): Promise<Uint8Array> {
    const { store, reader } = this.#dependencies
    const name = { volume: this.#source.header.volume, hash: object.hash }
    const cipher = this.#volume().keys.cipherFor(volume.memberId, this.#source.tip.volume ?? {})
    return (await store.has(name)) ? cipher.decrypt(await store.get(name)) : reader.get(volume, object, new Abort())
  }

  /** Adds the branch's history, and the paths that it has filled and emptied again, which the grid may still have. */
  #withHistory(branch: Branch, states: CatalogBranch, writer: PeerId): Branch {
    const { history, tip } = this.#source
    const source = { branch: tip, read: states.read }
    const isEmpty = (path: string): boolean => Object.values(branch.at(path)).every((entry) => !entry)
    const emptied = history.pathsChangedAfter(this.#last?.changesCount ?? 0).filter(isEmpty)
    return {
      ...branch,
      changedPaths: () => [...branch.changedPaths(), ...emptied],
      history: {
        statesLike: (path, live) => history.statesLike(path, live).map((state) => branchEntry(source, state, path)),
        precedesBase: (path, live) => !this.#last && this.#source.precedesBase(path, branch.at(path).base, live),
        lastAt(path) {
          const state = history.lastAt(path)
          const entry = state && branchEntry(source, state, path)
          return entry && mayCopy(states, { entry, row: state.row }, writer) ? entry : undefined
        },
      },
    }
  }

  #inLiveNumbers(branch: Branch): Branch {
    const [byPath, byShown] = [new Map(this.#byPath), new Map(this.#byShown)]
    const renumbered = <One extends Entry>(path: string, entry: One | undefined): One | undefined => {
      if (!entry) return entry
      const [here, latest] = [byPath.get(path), byShown.get(entry.inode)]
      // The hard links of a new file become separate live files.
      const move = here?.shown.inode === entry.inode && here.actual.inode !== latest?.actual.inode ? here : latest
      if (!move) return entry
      const { version } = entry.version === move.shown.version ? move.actual : entry
      return { ...entry, inode: move.actual.inode, version }
    }
    return {
      ...branch,
      at(path) {
        const { base, now } = branch.at(path)
        return { base: renumbered(path, base), now: renumbered(path, now) }
      },
    }
  }

  /** Finds the live files that the last pass has made. */
  async #trace(volume: VolumeSession): Promise<void> {
    const pass = this.#last
    if (!pass || pass.isTraced) return
    const { tip, branch, report, redirects, followed } = pass
    const refused = new Set(report.refused.map(({ path }) => path))
    for (const path of branch.changedPaths()) {
      this.#byPath.delete(path)
      const { now } = branch.at(path)
      if (!now) continue
      const { inode } = tip.tree.findExisting({ path }, tip.volume?.owner ?? 0, { isLink: true })
      const shown = identityOf({ ...tip.tree.inode(inode), inode })
      const isCopy = redirects.has(path) && !followed.has(path)
      // Whatever has this file's number in the grid is another version, into which its handles must not write.
      const isSetAside = isBranchSerial(now.version) && now.linksCount === 1 && (refused.has(path) || isCopy)
      const live = !refused.has(path) && (await this.#stat(volume, { path: livePathOf(path, redirects) }))
      if (!live || !isSameFile(now, live)) {
        if (isSetAside) this.#byInode.set(inode, { shown })
        continue
      }
      const move = { shown, actual: identityOf(live) }
      if (!isCopy) {
        this.#byPath.set(path, move)
        this.#byShown.set(inode, move)
      }
      // Handles stay with an original that has the same contents under another name.
      const mayRemain = !isSetAside && inode !== live.inode && !isBranchInode(inode)
      const original = mayRemain && (await this.#stat(volume, { at: inode, path: '' }))
      if (!original || !isSameFile(now, original)) this.#byInode.set(inode, move)
    }
    pass.isTraced = true
  }

  async #stat(volume: VolumeSession, place: MountPlace): Promise<Stat | undefined> {
    const sender = { volume: this.#source.header.volume, mount: 0 }
    try {
      return (await volume.query('mount-view', { type: 'mount-view', ...sender, place, aspect: { type: 'stat' } })).stat
    } catch (thrown) {
      const { code } = asRoostError(thrown)
      if (/^E[A-Z]+$/.test(code) || SHUT_OUT.has(code)) return undefined
      throw thrown
    }
  }

  async #recover(branch: Branch, refused: MergeReport['refused']): Promise<void> {
    const { storage, host } = this.#dependencies
    const { name: volume, header } = this.#source
    const idOf = (text: string): string => host.hash(fromString(`${header.firstSerial} ${text}`)).slice(0, 8)
    const others: string[] = []
    for (const { path, reason } of refused) {
      const { base, now } = branch.at(path)
      // Even the names in a closed directory are secret.
      if ((!base && !now) || (now?.isWithheld && branch.at(splitPath(path)[0]).now?.isWithheld)) continue
      if (now?.type === 'file' && !now.isWithheld)
        await storage.recover({ volume, path, reason, id: idOf(`${now.version} ${path}`), parts: partsOf(now) })
      else others.push(`${now ? now.type : 'removal of'} ${path}${now?.target ? ` -> ${now.target}` : ''}: ${reason}\n`)
    }
    if (others.length === 0) return
    const list = others.join('')
    const reason = 'it lists the refused offline changes to directories and links, and the refused removals'
    await storage.recover({ volume, path: '/', reason, id: idOf(list), parts: [{ at: 0, bytes: fromString(list) }] })
  }
}

function refuseAll(branch: Branch, { code, message: reason }: RoostError): MergeReport {
  return {
    mergedCount: 0,
    conflicts: [],
    refused: Array.from(branch.changedPaths(), (path) => ({ path, code, reason })),
  }
}

function livePathOf(path: string, redirects: Pass['redirects']): string {
  if (path === '/') return path
  const [directory, name] = splitPath(path)
  return redirects.get(path) ?? below(livePathOf(directory, redirects), name)
}

/** A merge keeps a file's time, so any later write shows. */
function isSameFile(now: BranchEntry, live: Stat): boolean {
  if ((live.mode & FILE_TYPE.mask) !== (now.unix?.kind ?? FILE_TYPE[now.type])) return false
  return (
    now.type === 'directory' ||
    (live.modifiedMs === now.modifiedMs && (now.type === 'link' || live.sizeBytes === now.sizeBytes))
  )
}

function identityOf({ inode, version, generation }: Identity): Identity {
  return { inode, version, ...(generation !== undefined && { generation }) }
}

async function* partsOf({ contents, sizeBytes }: BranchEntry): AsyncGenerator<RefusedPart> {
  for (let at = 0; contents && at < sizeBytes; at += OBJECT_BYTES_MAX)
    try {
      yield { at, bytes: await contents.chunk(at / OBJECT_BYTES_MAX) }
    } catch (thrown) {
      // These chunks are on this machine, and can be read later.
      if (['KEY_REQUIRED', 'STORE_FAILED', 'CANCELLED'].includes(asRoostError(thrown).code)) throw thrown
      yield { at, missingBytes: Math.min(OBJECT_BYTES_MAX, sizeBytes - at) }
    }
}
