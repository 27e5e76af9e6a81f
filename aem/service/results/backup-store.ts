import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { Flusher, StateFile } from '../../../lib/common/disk/index.ts'
import { RoostError, shape, type PeerId, type ShapeOf } from '../../../overlay/index.ts'
import { diskError } from '../../data/disk/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import {
  parseUnitId,
  receiptChain,
  submittedIdOf,
  type JobId,
  type ReceiptChain,
  type UnitId,
} from '../../protocol/index.ts'
import { chooseVictims, costOf, totalCostOf } from './backup-victims.ts'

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

const storedChain = shape.record({ chain: receiptChain })

/** A request to store backups. Small ones share a request, and a large one arrives in consecutive parts. */
export const backupBatch = shape.record({
  /** How long the sender keeps the units itself. */
  keepMs: shape.integer(),
  /** Whether the receiver may give up spare backups to make room. */
  mayDisplace: shape.boolean,
  parts: shape.list(
    shape.record({
      unitId: shape.text(64),
      totalBytes: shape.integer(),
      /** Whether the backup has all of the unit's logs and files. */
      isWhole: shape.boolean,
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
  /** Set while it is arriving. */
  readonly isPartial: boolean
  isSynced: boolean
  /** Whether it has all of its unit's results, once that is known. */
  isWhole?: boolean
  isDamaged?: true
}

/** Keeps a backup for what can still be read of it, but lets any other copy take its place. */
export function markDamaged(backup: StoredBackup): void {
  backup.isWhole = false
  backup.isDamaged = true
}

export interface BackupStoreOptions {
  readonly bytesMax: number
  readonly keepMs: number
  wallMs(): number
}

/**
 * Stores the backups of units that ran on other nodes, in one directory for each sender. A file's name holds all that
 * the store needs to know about it. Readers name the node that the job's log shows, so no other node can plant a
 * backup. The store itself removes only what has expired, or what a larger backup of the same unit replaces.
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

  /** Stores parts, unless their backup adds nothing. One at offset 0 starts it again. Throws `DISK_FULL` if there is no room. */
  async put(
    node: PeerId,
    { parts, keepMs }: { readonly keepMs: number; readonly parts: readonly Part[] },
  ): Promise<void> {
    await this.#load()
    try {
      fs.mkdirSync(join(this.#root, node), { recursive: true, mode: 0o700 })
      for (const [at, part] of parts.entries())
        if (!this.covers(node, part) && !this.#linkToEqual(node, part, parts[at - 1]))
          this.#append(node, part, Math.min(keepMs, this.#options.keepMs))
    } catch (thrown) {
      throw diskError(thrown, 'cannot store the backup', 'STORE_FAILED')
    }
  }

  /** Returns whether a stored backup has all that an arriving one would bring. Call it after any asynchronous method. */
  covers(node: PeerId, { unitId, totalBytes, isWhole }: Pick<Part, 'unitId' | 'totalBytes' | 'isWhole'>): boolean {
    const stored = this.#senders.get(node)?.backups.get(unitId)
    return (
      stored !== undefined &&
      this.#isReadable(stored) &&
      stored.bytes >= totalBytes &&
      (stored.isWhole !== false || !isWhole)
    )
  }

  /** Makes what has been stored of backups durable. If that fails, removes those that were not yet, and throws. */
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
      for (const backup of backups.filter(({ isSynced }) => !isSynced))
        this.remove(this.#senders.get(node)?.backups.get(backup.unitId) ?? backup)
      throw diskError(thrown, 'cannot store the backup', 'STORE_FAILED')
    }
    for (const backup of backups) backup.isSynced ||= !backup.isPartial
  }

  /** Returns the file of a backup that `put` has written, in whole or in part. */
  currentPath(node: PeerId, unitId: UnitId): string | undefined {
    const backup = this.#senders.get(node)?.backups.get(unitId)
    return backup && backup.untilMs > this.#options.wallMs() ? this.pathOf(backup) : undefined
  }

  /** Returns whether this much would fit without removing a backup. */
  hasRoomFor(bytes: number): boolean {
    void this.#load()
    return bytes <= Math.min(this.#options.bytesMax - this.#usedBytes(), this.#freeBytes())
  }

  /** Chooses backups whose removal would make room for new ones of a sender. Returns none if there is room, or no way. */
  async victimsFor(node: PeerId, costBytes: number, mayGo: (backup: StoredBackup) => boolean): Promise<StoredBackup[]> {
    await this.#load()
    const neededBytes = this.#usedBytes() + costBytes - this.#options.bytesMax
    if (neededBytes <= 0 || costBytes > this.#freeBytes()) return []
    const senders = Array.from(this.#senders, ([sender, { bytes, backups }]) => ({
      node: sender,
      bytes,
      backups: [...backups.values()].filter((backup) => !backup.isPartial && mayGo(backup)),
    }))
    const victims = chooseVictims(senders, { node, bytes: costBytes }, neededBytes)
    return totalCostOf(victims) >= neededBytes ? victims : []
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

  /** Returns the backups that do not fit into a lowered size limit. The newest fit first, after those that are needed. */
  async excess(isNeeded: (backup: StoredBackup) => boolean): Promise<StoredBackup[]> {
    await this.#load()
    if (this.#usedBytes() <= this.#options.bytesMax) return []
    const rankOf = (backup: StoredBackup): number => Number(isNeeded(backup))
    const best = this.#all().sort((one, other) => rankOf(other) - rankOf(one) || other.untilMs - one.untilMs)
    let bytes = 0
    return best.filter((backup) => {
      bytes += costOf(backup)
      return bytes > this.#options.bytesMax
    })
  }

  /** Removes a backup, unless another has replaced it. */
  remove(backup: StoredBackup): void {
    const sender = this.#senders.get(backup.node)
    if (sender?.backups.get(backup.unitId) !== backup) return
    fs.rmSync(this.pathOf(backup), { force: true })
    sender.backups.delete(backup.unitId)
    sender.bytes -= costOf(backup)
  }

  /** Stores a new backup as a hard link if it equals the previous one, which saves an inode and a block. */
  #linkToEqual(
    node: PeerId,
    { unitId, offset, totalBytes, data, receipt, isWhole }: Part,
    previous: Part | undefined,
  ): boolean {
    const backups = this.#senders.get(node)?.backups
    const equal = previous && Buffer.compare(data, previous.data) === 0 && backups?.get(previous.unitId)
    const isOnePart = offset === 0 && data.length === totalBytes
    if (!equal || !isOnePart || equal.bytes !== totalBytes || backups?.has(unitId) || !parseUnitId(unitId)) return false
    const backup = { ...equal, unitId, receipt: Buffer.from(receipt).toString('hex'), isWhole, isSynced: false }
    this.#admit(backup, Infinity)
    try {
      fs.linkSync(this.pathOf(equal), this.pathOf(backup))
    } catch {
      return false
    }
    this.#add(backup)
    return true
  }

  #append(node: PeerId, part: Part, keepMs: number): void {
    const { unitId, offset, data, totalBytes: bytes, isWhole } = part
    if (!parseUnitId(unitId)) throw new RoostError('MESSAGE_MALFORMED', 'the backup has an invalid unit id')
    const nowMs = Math.floor(this.#options.wallMs())
    let backup = this.#senders.get(node)?.backups.get(unitId)
    if (offset === 0) {
      const receipt = Buffer.from(part.receipt).toString('hex')
      backup = {
        node,
        unitId,
        receipt,
        bytes,
        untilMs: nowMs + PARTIAL_MS_MAX,
        isPartial: true,
        isSynced: false,
        isWhole,
      }
      this.#admit(backup, this.#freeBytes())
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

  /** Removes the backup that a new one replaces. Throws instead if the new one does not fit. */
  #admit(backup: StoredBackup, freeBytes: number): void {
    const replaced = this.#senders.get(backup.node)?.backups.get(backup.unitId)
    const roomBytes = Math.min(this.#options.bytesMax - this.#usedBytes(), freeBytes)
    if (costOf(backup) > roomBytes + (replaced ? costOf(replaced) : 0))
      throw new RoostError('DISK_FULL', `not enough space for a backup of ${backup.bytes} bytes`)
    if (replaced) this.remove(replaced)
  }

  #usedBytes(): number {
    return [...this.#senders.values()].reduce((sum, { bytes }) => sum + bytes, 0)
  }

  #freeBytes(): number {
    const { bavail, bsize } = fs.statfsSync(dirname(this.#root))
    return bavail * bsize - FREE_BYTES_MIN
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
    const sender = this.#senders.get(backup.node) ?? { bytes: 0, backups: new Map() }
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
      const backup = {
        node,
        unitId,
        receipt,
        bytes: Number(bytes),
        untilMs: Number(untilMs),
        isPartial: Boolean(part),
        isSynced: !part,
      }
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
  }
}

interface Sender {
  bytes: number
  /** Oldest first. */
  readonly backups: Map<UnitId, StoredBackup>
}
