import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { Flusher, StateFile } from '../../../lib/common/disk/index.ts'
import { RoostError, shape, type PeerId, type ShapeOf } from '../../../overlay/index.ts'
import { diskError } from '../../data/disk/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import { HANDOVER_MS_MAX, parseUnitId, submittedIdOf, type JobId, type UnitId } from '../../protocol/index.ts'
import { chooseVictims, costOf, totalCostOf, type Candidates } from './backup-victims.ts'
import { receiptChain, type ReceiptChain } from './receipts.ts'

/** The most data in one request, which must stay below the API's limit on a request body. */
export const BATCH_BYTES_MAX = 4 * 1024 ** 2
export const BATCH_PARTS_MAX = 500
/** Backups never take the last of a disk, which job logs need. */
const FREE_BYTES_MIN = 256 * 1024 ** 2
/** How long an unfinished upload is kept. */
const PARTIAL_MS_MAX = 3_600_000
/** Above this many files, one flush of the file system replaces theirs. Arrays send small backups by the hundred. */
const BACKUP_SYNCS_COUNT_MAX = 16
const CHAIN_SUFFIX = '.chain'
/** An empty file of this name marks a backup as the only copy of its results. */
const MARK_NAME = /^([^/]+)\/([^-]+)-(\d+)\.only$/

const storedChain = shape.record({ chain: receiptChain })

/** A request to store backups. Small ones share a request, and a large one arrives in consecutive parts. */
export const backupBatch = shape.record({
  /** How long the sender keeps the units itself. */
  keepMs: shape.integer(),
  /** Set if the sender must delete the results, and no node has had room for them. */
  isLastResort: shape.optional(shape.boolean),
  parts: shape.list(
    shape.record({
      unitId: shape.text(64),
      totalBytes: shape.integer(),
      offset: shape.integer(),
      data: shape.bytes(BATCH_BYTES_MAX),
      /** The CRC-32 of `data`. */
      crc: shape.integer(),
      /** The sender's signature that it chose this node for the job's backups. */
      receipt: shape.bytes(64),
    }),
    BATCH_PARTS_MAX,
  ),
})

export type BackupBatch = ShapeOf<typeof backupBatch>
/** A part whose checksum has been verified. */
type Part = Omit<BackupBatch['parts'][number], 'crc'>

export interface StoredBackup {
  readonly node: PeerId
  readonly unitId: UnitId
  /** In hexadecimal. */
  readonly receipt: string
  readonly bytes: number
  readonly untilMs: number
  readonly isPartial: boolean
}

export interface BackupStoreOptions {
  readonly bytesMax: number
  readonly keepMs: number
  wallMs(): number
  /** Called before an only copy is removed to make room. */
  onLoss?(backup: StoredBackup): void
}

/**
 * Stores the backups of units that ran on other nodes, in one directory for each sender. A file's name holds all that
 * the store needs to know about it. Readers name the node that the job's log shows, so no other node can plant a
 * backup. When the store is full, the sender that uses the most loses its oldest backups.
 *
 * A backup whose worker has deleted the results is an *only copy*. It gives way only to results that would otherwise be
 * lost themselves, and only after a day. If it never did, full stores would keep workers from accepting jobs.
 */
export class BackupStore {
  readonly #root: string
  readonly #options: BackupStoreOptions
  readonly #senders = new Map<PeerId, Sender>()
  /** The `NODE/JOB` pairs that have a file with a chain of receipts. */
  readonly #chains = new Set<string>()
  readonly #flusher = new Flusher(BACKUP_SYNCS_COUNT_MAX)
  #loaded: Promise<void> | undefined

  constructor(root: string, options: BackupStoreOptions) {
    this.#root = root
    this.#options = options
  }

  /** Stores parts. A part at offset 0 starts its backup again. Throws `DISK_FULL` if there is no room. */
  async put(
    node: PeerId,
    { parts, keepMs, isLastResort = false }: Omit<BackupBatch, 'parts'> & { readonly parts: readonly Part[] },
  ): Promise<void> {
    await this.#load()
    try {
      fs.mkdirSync(join(this.#root, node), { recursive: true, mode: 0o700 })
      for (const [at, part] of parts.entries())
        if (!this.#linkToEqual(node, part, parts[at - 1], isLastResort))
          this.#append(node, part, Math.min(keepMs, this.#options.keepMs), isLastResort)
    } catch (thrown) {
      throw diskError(thrown, 'cannot store the backup', 'STORE_FAILED')
    }
  }

  /** Makes what has been stored of backups durable. If that fails, removes them and throws. */
  async sync(node: PeerId, unitIds: readonly UnitId[]): Promise<void> {
    const backups = unitIds.map((unitId) => {
      const backup = this.#senders.get(node)?.backups.get(unitId)
      if (!backup) throw new RoostError('DISK_FULL', `the backup of unit ${unitId} was removed to make room`)
      return backup
    })
    const directories = backups.every(({ isPartial }) => isPartial) ? [] : [join(this.#root, node), this.#root]
    try {
      await this.#flusher.flush([...directories, ...backups.map((backup) => this.pathOf(backup))])
    } catch (thrown) {
      for (const backup of backups) this.remove(this.#senders.get(node)?.backups.get(backup.unitId) ?? backup)
      throw diskError(thrown, 'cannot store the backup', 'STORE_FAILED')
    }
  }

  /** Returns the file of a backup that `put` has written, in whole or in part. */
  currentPath(node: PeerId, unitId: UnitId): string | undefined {
    const backup = this.#senders.get(node)?.backups.get(unitId)
    return backup && backup.untilMs > this.#options.wallMs() ? this.pathOf(backup) : undefined
  }

  /** Returns whether this much would fit without removing a backup. */
  hasRoomFor(bytes: number): boolean {
    void this.#load()
    const { bavail, bsize } = fs.statfsSync(dirname(this.#root))
    const usedBytes = [...this.#senders.values()].reduce((sum, sender) => sum + sender.bytes, 0)
    return bytes <= Math.min(this.#options.bytesMax - usedBytes, bavail * bsize - FREE_BYTES_MIN)
  }

  /** Returns the complete backups whose unit ids pass a test. */
  async find(isWanted: (unitId: UnitId) => boolean): Promise<StoredBackup[]> {
    await this.#load()
    return this.#all().filter((backup) => isWanted(backup.unitId) && this.#isReadable(backup))
  }

  async get(node: PeerId, unitId: UnitId): Promise<StoredBackup | undefined> {
    await this.#load()
    const backup = this.#senders.get(node)?.backups.get(unitId)
    return backup && this.#isReadable(backup) ? backup : undefined
  }

  pathOf({ node, unitId, receipt, bytes, untilMs, isPartial }: StoredBackup): string {
    return `${this.#root}/${node}/${unitId}-${bytes}-${untilMs}-${receipt}${isPartial ? '-part' : ''}`
  }

  /** Stores the proof that a job's backups were handed over to this node, unless it has one. */
  async keepChain(node: PeerId, jobId: JobId, chain: ReceiptChain): Promise<void> {
    if (await this.chainOf(node, jobId)) return
    await this.#chainFile(`${node}/${jobId}`).write({ chain })
    this.#chains.add(`${node}/${jobId}`)
  }

  async chainOf(node: PeerId, jobId: JobId): Promise<ReceiptChain | undefined> {
    await this.#load()
    return this.#chains.has(`${node}/${jobId}`) ? this.#chainFile(`${node}/${jobId}`).read()?.chain : undefined
  }

  /** Removes expired backups, their chains and abandoned uploads. */
  async sweep(): Promise<void> {
    await this.#load()
    const [slice, nowMs] = [new TimeSlice(), this.#options.wallMs()]
    for (const { backups } of this.#senders.values())
      for (const backup of backups.values()) {
        if (backup.untilMs > nowMs) continue
        this.remove(backup)
        if (slice.isOver) await slice.next()
      }
    if (this.#chains.size === 0) return
    const needed = new Set(this.#all().map(({ node, unitId }) => `${node}/${submittedIdOf(unitId)}`))
    for (const name of this.#chains) {
      if (needed.has(name)) continue
      fs.rmSync(this.#chainFile(name).path, { force: true })
      this.#chains.delete(name)
    }
  }

  /** Applies a lowered size limit. Returns the only copies that do not fit, which the caller must move or remove. */
  async trim(): Promise<StoredBackup[]> {
    await this.#load()
    const rankOf = (backup: StoredBackup): number => Number(this.isOnlyCopy(backup))
    const best = this.#all().sort((one, other) => rankOf(other) - rankOf(one) || other.untilMs - one.untilMs)
    const excess: StoredBackup[] = []
    let bytes = 0
    for (const backup of best) {
      bytes += costOf(backup)
      if (bytes <= this.#options.bytesMax) continue
      if (this.isOnlyCopy(backup)) excess.push(backup)
      else this.remove(backup)
    }
    return excess
  }

  /** Makes complete backups durable, and protects them as only copies. Throws `DISK_FULL` if one is gone. */
  async markOnlyCopies(node: PeerId, unitIds: readonly UnitId[]): Promise<void> {
    await this.#load()
    const markedMs = Math.floor(this.#options.wallMs())
    try {
      for (const unitId of unitIds) {
        const backup = this.#senders.get(node)?.backups.get(unitId)
        if (!backup || !this.#isReadable(backup))
          throw new RoostError('DISK_FULL', `the backup of unit ${unitId} was removed to make room`)
        if (this.isOnlyCopy(backup)) continue
        fs.writeFileSync(this.#markPath(backup, markedMs), '', { mode: 0o600 })
        this.#mark(backup, markedMs)
      }
    } catch (thrown) {
      throw diskError(thrown, 'cannot store the backup', 'STORE_FAILED')
    }
    await this.sync(node, unitIds)
  }

  isOnlyCopy({ node, unitId }: StoredBackup): boolean {
    return this.#senders.get(node)?.marks.has(unitId) ?? false
  }

  remove(backup: StoredBackup): void {
    fs.rmSync(this.pathOf(backup), { force: true })
    const sender = this.#senders.get(backup.node)
    if (!sender?.backups.delete(backup.unitId)) return
    sender.bytes -= costOf(backup)
    const markedMs = sender.marks.get(backup.unitId)
    if (markedMs === undefined) return
    sender.marks.delete(backup.unitId)
    sender.markedBytes -= costOf(backup)
    fs.rmSync(this.#markPath(backup, markedMs), { force: true })
  }

  /** Stores a new backup as a hard link if it equals the previous one, which saves an inode and a block. */
  #linkToEqual(
    node: PeerId,
    { unitId, offset, totalBytes, data, receipt }: Part,
    previous: Part | undefined,
    isLastResort: boolean,
  ): boolean {
    const backups = this.#senders.get(node)?.backups
    const equal = previous && Buffer.compare(data, previous.data) === 0 && backups?.get(previous.unitId)
    const isWhole = offset === 0 && data.length === totalBytes
    if (!equal || !isWhole || equal.bytes !== totalBytes || backups?.has(unitId) || !parseUnitId(unitId)) return false
    const backup = { ...equal, unitId, receipt: Buffer.from(receipt).toString('hex') }
    this.#makeRoom(backup, Infinity, isLastResort)
    try {
      fs.linkSync(this.pathOf(equal), this.pathOf(backup))
    } catch {
      return false
    }
    this.#add(backup)
    return true
  }

  #append(node: PeerId, part: Part, keepMs: number, isLastResort: boolean): void {
    const { unitId, offset, data, totalBytes: bytes } = part
    if (!parseUnitId(unitId)) throw new RoostError('MESSAGE_MALFORMED', 'the backup has an invalid unit id')
    const nowMs = Math.floor(this.#options.wallMs())
    let backup = this.#senders.get(node)?.backups.get(unitId)
    if (offset === 0) {
      const receipt = Buffer.from(part.receipt).toString('hex')
      backup = { node, unitId, receipt, bytes, untilMs: nowMs + PARTIAL_MS_MAX, isPartial: true }
      const { bavail, bsize } = fs.statfsSync(this.#root)
      this.#makeRoom(backup, bavail * bsize, isLastResort)
      this.#add(backup)
    }
    const end = offset + data.length
    if (!backup?.isPartial || end > backup.bytes || (offset > 0 && fs.statSync(this.pathOf(backup)).size !== offset))
      throw new RoostError('CONFLICT', `a part of the backup of unit ${unitId} is out of order`)
    fs.appendFileSync(this.pathOf(backup), data, { mode: 0o600 })
    if (end < backup.bytes) return
    const complete = { ...backup, untilMs: nowMs + keepMs, isPartial: false }
    fs.renameSync(this.pathOf(backup), this.pathOf(complete))
    this.#senders.get(node)?.backups.set(unitId, complete)
  }

  /** Removes the backup that a new one replaces, and any others that must go. If it cannot fit, removes none. */
  #makeRoom(backup: StoredBackup, freeBytes: number, isLastResort: boolean): void {
    const full = (): RoostError => new RoostError('DISK_FULL', `not enough space for a backup of ${backup.bytes} bytes`)
    const { bytesMax, onLoss } = this.#options
    const replaced = this.#senders.get(backup.node)?.backups.get(backup.unitId)
    const cost = costOf(backup)
    if (cost > Math.min(bytesMax, freeBytes + (replaced?.bytes ?? 0) - FREE_BYTES_MIN)) throw full()
    const senders = [...this.#senders]
    const excess = senders.reduce((sum, [, { bytes }]) => sum + bytes, cost) - bytesMax
    const victims = new Set(replaced ? [replaced] : [])
    const neededBytes = (): number => excess - totalCostOf([...victims])
    const spares = senders.map(([node, sender]) => ({
      node,
      bytes: sender.bytes - sender.markedBytes,
      backups: spareBackupsOf(sender, replaced),
    }))
    for (const victim of chooseVictims(spares, backup, neededBytes())) victims.add(victim)
    const lost = isLastResort ? chooseVictims(this.#oldOnlyCopies(replaced), backup, neededBytes()) : []
    if (neededBytes() > totalCostOf(lost)) throw full()
    for (const victim of lost) onLoss?.(victim)
    for (const victim of [...victims, ...lost]) this.remove(victim)
  }

  #oldOnlyCopies(except: StoredBackup | undefined): Candidates<StoredBackup>[] {
    const latestMs = this.#options.wallMs() - HANDOVER_MS_MAX
    return Array.from(this.#senders, ([node, { backups, marks }]) => {
      const old = [...backups.values()].filter(
        (one) => one !== except && (marks.get(one.unitId) ?? Infinity) <= latestMs,
      )
      return { node, bytes: totalCostOf(old), backups: old }
    })
  }

  #markPath({ node, unitId }: StoredBackup, markedMs: number): string {
    return `${this.#root}/${node}/${unitId}-${markedMs}.only`
  }

  #mark(backup: StoredBackup, markedMs: number): void {
    const sender = this.#senders.get(backup.node)!
    sender.marks.set(backup.unitId, markedMs)
    sender.markedBytes += costOf(backup)
  }

  #chainFile(name: string): StateFile<ShapeOf<typeof storedChain>> {
    const path = `${this.#root}/${name}${CHAIN_SUFFIX}`
    return new StateFile({
      path,
      version: 1,
      parse: (value) => storedChain(value, path),
      onDamage: { type: 'discard' },
    })
  }

  #isReadable({ isPartial, untilMs }: StoredBackup): boolean {
    return !isPartial && untilMs > this.#options.wallMs()
  }

  #all(): StoredBackup[] {
    return [...this.#senders.values()].flatMap(({ backups }) => [...backups.values()])
  }

  #add(backup: StoredBackup): void {
    const sender = this.#senders.get(backup.node) ?? { bytes: 0, backups: new Map(), marks: new Map(), markedBytes: 0 }
    sender.backups.set(backup.unitId, backup)
    sender.bytes += costOf(backup)
    this.#senders.set(backup.node, sender)
  }

  /** Reads the directory on first use, so that it does not delay the daemon's start. */
  #load(): Promise<void> {
    return (this.#loaded ??= this.#scan())
  }

  async #scan(): Promise<void> {
    const names = await fs.promises.readdir(this.#root, { recursive: true }).catch(() => [])
    for (const name of names) if (name.endsWith(CHAIN_SUFFIX)) this.#chains.add(name.slice(0, -CHAIN_SUFFIX.length))
    const backups = names.flatMap((name): StoredBackup[] => {
      const [node = '', unitId = '', bytes, untilMs, receipt = '', part] = name.split(/[-/]/)
      const backup = { node, unitId, receipt, bytes: Number(bytes), untilMs: Number(untilMs), isPartial: Boolean(part) }
      return parseUnitId(unitId) && backup.bytes >= 0 && backup.untilMs >= 0 ? [backup] : []
    })
    const slice = new TimeSlice()
    for (const backup of backups.sort((one, other) => one.untilMs - other.untilMs)) {
      // A backup that a power cut has truncated must not count as a copy, or hide an intact one on another node.
      const bytes = fs.statSync(this.pathOf(backup), { throwIfNoEntry: false })?.size ?? Infinity
      if (backup.isPartial || bytes >= backup.bytes) this.#add(backup)
      else fs.rmSync(this.pathOf(backup), { force: true })
      if (slice.isOver) await slice.next()
    }
    for (const name of names) {
      const [, node = '', unitId = '', markedMs] = MARK_NAME.exec(name) ?? []
      if (markedMs === undefined) continue
      const backup = this.#senders.get(node)?.backups.get(unitId)
      if (backup && !backup.isPartial && !this.isOnlyCopy(backup)) this.#mark(backup, Number(markedMs))
      else fs.rmSync(join(this.#root, name), { force: true })
    }
  }
}

interface Sender {
  bytes: number
  /** Oldest first. */
  readonly backups: Map<UnitId, StoredBackup>
  /** When each of the only copies became one. */
  readonly marks: Map<UnitId, number>
  /** The part of `bytes` that the only copies take. */
  markedBytes: number
}

/** Yields the backups whose workers still have the results. */
function* spareBackupsOf({ backups, marks }: Sender, except?: StoredBackup): Generator<StoredBackup, void, void> {
  for (const backup of backups.values()) if (backup !== except && !marks.has(backup.unitId)) yield backup
}
