import {
  Abort,
  asRoostError,
  backoffMs,
  Mutex,
  RoostError,
  runTask,
  splitGroupId,
  type MergeNote,
  type SetAsideBranch,
} from '../../../overlay/index.ts'
import { ROOT, type Catalog, type ConflictKind } from '../catalog/index.ts'
import {
  earlierVersions,
  nodeName,
  VOLUMES_KIND,
  VolumeSession,
  type ChunkCipher,
  type DataHost,
  type FileReader,
  type FileWriter,
  type Member,
  type Volumes,
} from '../data/index.ts'
import { branchOf } from './catalog-branch.ts'
import {
  conflictsNote,
  historyNote,
  omissionNote,
  refusalNote,
  unmergedNote,
  type MergeRecord,
  type MergeRecords,
} from './merge-records.ts'
import { mergeBranch } from './merge.ts'
import { mergeGroups, mergeSettings, requireNoWiderGroup, unmergeable } from './volume-settings.ts'

const CHECK_MS = 2_000
/** The longest pause between attempts. Each one replays the replica's log twice. */
const RETRY_MS_MAX = 600_000
/** The longest pause while the volume does not answer, which costs one request to find out. */
const UNREACHABLE_MS_MAX = 10_000
/** How long a merge's conflicts and omissions are reported, and the replica's earlier versions of files are kept. */
const REPORTED_MS = 7 * 86_400_000

/** Describes what the conflicts without a copy have left out. */
const OMISSIONS: Readonly<Partial<Record<ConflictKind, (path: string) => string>>> = {
  removed: (path) => `the removal of ${path}, which the grid has changed`,
  restored: (path) => `the grid's removal of ${path}, which this machine has changed`,
  unmoved: (path) => `the renaming of ${path}`,
}

export interface SetAsideMergesDependencies {
  readonly host: DataHost
  readonly volumes: Volumes
  readonly reader: FileReader
  readonly writer: FileWriter
  /** Durable storage. Without it, a merge is repeated in full and its conflicts are not reported. */
  readonly records: { read(): MergeRecords | undefined; write(records: MergeRecords): Promise<void> }
}

interface Attempts {
  readonly count: number
  readonly nextMs: number
  readonly error: RoostError | undefined
}

/**
 * Merges the catalog replicas that a recovery has set aside on this machine into their rebuilt volumes, and deletes each
 * once it has nothing of its own. Until then the machine's store keeps its objects; see `RecoveryView.mayHoldSetAside`.
 */
export class SetAsideMerges {
  readonly #dependencies: SetAsideMergesDependencies
  readonly #mutex = new Mutex()
  readonly #attempts = new Map<string, Attempts>()
  /** The records that could not be stored yet. A repeated merge would no longer find their conflicts. */
  readonly #unsaved = new Map<string, MergeRecord>()
  readonly #ciphers = new Map<string, ChunkCipher>()
  readonly #stopping = new Abort()

  constructor(dependencies: SetAsideMergesDependencies) {
    this.#dependencies = dependencies
  }

  async run(): Promise<void> {
    const { host } = this.#dependencies
    const about = 'merges the files that a recovery left out'
    await runTask(host, { name: 'volume-merge', about, intervalMs: CHECK_MS, keepsPace: true }, async (fail) => {
      const due = this.#pending().filter(
        (id) => !this.#isKept(this.#mergedRecord(id)) && host.runtime.nowMs >= (this.#attempts.get(id)?.nextMs ?? 0),
      )
      for (const id of due) await this.#attempt(id).catch((thrown: unknown) => fail(thrown, splitGroupId(id).name))
      return due.length === 0 ? 'idle' : undefined
    })
    this.#stopping.abort()
  }

  /** Merges a volume's set-aside replicas now, with a member's key and, if they own the volume, their credentials. */
  async mergeNow(name: string, member: Member): Promise<MergeRecord[]> {
    const { host, volumes } = this.#dependencies
    const session = new VolumeSession(volumes.of(name), member, host)
    this.#ciphers.set((await session.info()).id, await session.cipher())
    const records = []
    for (const id of this.#pending()) if (splitGroupId(id).name === name) records.push(await this.#attempt(id, member))
    return records.filter((record) => record !== undefined)
  }

  /** Returns the cipher that `mergeNow` has been given for a volume's id. With it, a set-aside replica can be exported. */
  cipherOf(volume: string): ChunkCipher | undefined {
    return this.#ciphers.get(volume)
  }

  /** Describes the conflicts, and what could not be merged. */
  notes(): MergeNote[] {
    const pending = this.#pending()
    const notes = this.#records().flatMap((record) => {
      const { id, conflicts, refused, omitted = [] } = record
      const { name } = splitGroupId(id)
      const left = conflicts.filter(({ savedAs }) => this.#mayExist(name, savedAs))
      return [
        ...(left.length > 0 ? [conflictsNote(name, left)] : []),
        ...(refused.length > 0 && pending.includes(id) ? [refusalNote(name, refused)] : []),
        ...(omitted.length > 0 ? [omissionNote(name, omitted)] : []),
        ...(refused.length === 0 && pending.includes(id) && this.#isKept(record) ? [historyNote(name, record)] : []),
      ]
    })
    for (const id of pending) {
      const [{ name }, error] = [splitGroupId(id), this.#attempts.get(id)?.error]
      if (error) notes.push(unmergedNote(name, error.message, remedyFor(name, error)))
    }
    return notes
  }

  #pending(): string[] {
    return this.#dependencies.host.groups.recovery?.branches?.list(VOLUMES_KIND) ?? []
  }

  #records(): readonly MergeRecord[] {
    const { host, records } = this.#dependencies
    const pending = this.#pending()
    const isCurrent = ({ id, atMs }: MergeRecord): boolean =>
      pending.includes(id) || host.runtime.wallMs - atMs < REPORTED_MS
    return records.read()?.merges.filter(isCurrent) ?? []
  }

  /** Returns the record of a replica whose files are all merged. */
  #mergedRecord(id: string): MergeRecord | undefined {
    return this.#records().find((one) => one.id === id && one.refused.length === 0)
  }

  #isKept(record: MergeRecord | undefined): boolean {
    const { snapshots = [], hasEarlierVersions = false, atMs = 0 } = record ?? {}
    return snapshots.length > 0 || (hasEarlierVersions && this.#dependencies.host.runtime.wallMs - atMs < REPORTED_MS)
  }

  #attempt(id: string, member?: Member): Promise<MergeRecord | undefined> {
    return this.#mutex.run(async () => {
      let error: RoostError | undefined
      try {
        return this.#pending().includes(id) ? await this.#merge(id, member) : undefined
      } catch (thrown) {
        error = asRoostError(thrown)
        throw thrown
      } finally {
        const count = this.#attempts.get(id)?.count ?? 0
        const pauseMs = backoffMs(
          count,
          CHECK_MS,
          error?.code === 'GROUP_UNREACHABLE' ? UNREACHABLE_MS_MAX : RETRY_MS_MAX,
        )
        const nextMs = this.#dependencies.host.runtime.nowMs + pauseMs
        if (this.#pending().includes(id)) this.#attempts.set(id, { count: count + 1, nextMs, error })
        else this.#attempts.delete(id)
      }
    })
  }

  async #merge(id: string, member: Member | undefined): Promise<MergeRecord | undefined> {
    const { host, volumes, records } = this.#dependencies
    const branches = host.groups.recovery?.branches
    const { name } = splitGroupId(id)
    const { owner } = await volumes.of(name).info()
    const acting =
      member?.id === owner ? member : { id: owner, isFormerReplica: true, ...(member?.key && { key: member.key }) }
    const volume = new VolumeSession(volumes.of(name), { ...acting, bypassesBranch: true }, host)
    const merged = await volume.query('merged', { type: 'merged', source: id })
    const states = (await branches?.read(id, merged.ends)) as SetAsideBranch<Catalog> | undefined
    if (!states) return undefined
    const before = [...this.#unsaved.values(), ...this.#records()].find(
      (one) => one.id === id && one.lastIndex === states.lastIndex,
    )
    const record = before?.refused.length === 0 ? before : await this.#mergeStates(id, states, volume, before)
    this.#unsaved.set(id, record)
    await records.write({ merges: [...this.#records().filter((one) => one.id !== id), record] })
    this.#unsaved.delete(id)
    const counts = { mergedCount: record.mergedCount, conflictsCount: record.conflicts.length }
    host.log.info({ volume: name, ...counts, refusedCount: record.refused.length }, 'merged a set-aside replica')
    if (record.refused.length === 0 && !this.#isKept(record)) await branches?.discard(id)
    return record
  }

  async #mergeStates(
    id: string,
    states: SetAsideBranch<Catalog>,
    volume: VolumeSession,
    before: MergeRecord | undefined,
  ): Promise<MergeRecord> {
    const { host, reader, writer } = this.#dependencies
    const signal = this.#stopping
    const { branch, afterIndex, lastIndex, lastTerm, liveIndexMin } = states
    const base = states.base?.volume?.id === branch.volume?.id ? states.base : undefined
    let omitted = before?.omitted ?? []
    if (branch.volume) {
      await requireMergeable(volume, branch)
      if (!before) await mergeGroups({ base, branch }, volume)
      await requireNoWiderGroup({ base, branch }, volume)
      if (!before)
        omitted = [...(await mergeSettings({ base, branch }, volume)), ...(await unmergeable({ base, branch }, volume))]
    }
    const whole = branchOf({
      base,
      branch,
      machine: nodeName(host, host.self),
      liveVersionMin: states.base ? undefined : liveIndexMin,
      read: (object) => reader.get(volume, { ...object, stores: [...new Set([host.self, ...object.stores])] }, signal),
    })
    // Merging a path again would undo what people have done to it since.
    const rest = before && { ...whole, changedPaths: () => before.refused.map(({ path }) => path) }
    const trees = base?.volume && {
      base: base.tree,
      now: branch.tree,
      liveInode: (inode: number) => inode,
      earlierNames: () => [],
    }
    const report = await mergeBranch(
      { ...(rest ?? whole), ...(trees && { trees }) },
      { volume, reader, writer, signal },
    )
    // Other machines with the same changes would repeat them, and undo what people have done since.
    if (report.refused.length === 0)
      await volume.execute('done', { type: 'end-merge', source: id, lastIndex, lastTerm })
    const undone = report.conflicts.flatMap(({ kind, path }) => OMISSIONS[kind]?.(path) ?? [])
    const copies = report.conflicts.flatMap(({ path, savedAs }) => (savedAs ? { path, savedAs } : []))
    const conflicts = new Map([...(before?.conflicts ?? []), ...copies].map((one) => [one.savedAs, one]))
    return {
      id,
      lastIndex,
      atMs: Math.floor(host.runtime.wallMs),
      mergedCount: (before?.mergedCount ?? 0) + report.mergedCount,
      conflicts: [...conflicts.values()],
      refused: report.refused.map(({ path, reason }) => ({ path, reason })),
      omitted: [...omitted, ...undone],
      snapshots: await missingSnapshots(states, volume),
      hasEarlierVersions: !earlierVersions(branch, afterIndex).next().done,
    }
  }

  /** Returns false if this machine's replica of the live volume shows that a path is free. */
  #mayExist(name: string, path: string): boolean {
    const catalog = this.#dependencies.volumes.hosted().find(({ volume }) => volume.name === name)?.catalog
    let inode: number | undefined = ROOT
    for (const part of path.split('/').slice(1)) inode = inode && catalog?.tree.entry(inode, part)
    return !catalog || inode !== undefined
  }
}

/** Throws if the name belongs to another volume now, or the key is missing. */
async function requireMergeable(volume: VolumeSession, branch: Catalog): Promise<void> {
  if ((await volume.info()).id !== branch.volume?.id)
    throw new RoostError('VOLUME_NOT_FOUND', `they belong to an earlier volume named ${volume.name}`)
  await volume.cipher()
}

/** Names the snapshots that people made on the branch. A snapshot of the past cannot be added to the live volume. */
async function missingSnapshots(
  { branch, afterIndex }: SetAsideBranch<Catalog>,
  volume: VolumeSession,
): Promise<string[]> {
  const own = [...branch.snapshots.after(afterIndex)].filter(({ changeId }) => changeId === undefined)
  const missing = new Map(own.map(({ name, atMs }) => [name, atMs]))
  for (let from: string | undefined = ''; from !== undefined && missing.size > 0;) {
    const page: ReturnType<Catalog['snapshots']['list']> = await volume.query('snapshots', { type: 'snapshots', from })
    for (const { name, atMs } of page.snapshots) if (missing.get(name) === atMs) missing.delete(name)
    from = page.next
  }
  return [...missing.keys()]
}

function remedyFor(name: string, { code, hint }: RoostError): string {
  if (code === 'KEY_REQUIRED') return `run \`roost fs merge ${name}\` on this machine, as a member who has the key`
  if (code === 'SIGNATURE_REQUIRED') return `run \`roost fs merge ${name}\` on this machine, as the volume's owner`
  return code === 'CONFLICT' && hint ? hint : 'they merge once the volume is available'
}
