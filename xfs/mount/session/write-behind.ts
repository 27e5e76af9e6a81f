import { randomInt } from 'node:crypto'
import { asRoostError } from '../../../overlay/index.ts'
import type { MountChange, StoredObject } from '../../protocol/index.ts'
import { contentsOf, Journal, type JournaledChange, type JournalHeader } from '../journal/index.ts'
import type { ChangeQueue } from './change-queue.ts'
import { isUnreadable, type DaemonLink } from './daemon-link.ts'
import type { Inode, InodeCache } from './inode-cache.ts'

/** The most changes that can be acknowledged but not committed. They must drain well within a delegation's lease. */
const DEFERRED_COUNT_MAX = 1_024
/** The size at which programs wait until the journal can be trimmed. Its files are in memory too. */
const JOURNAL_BYTES_MAX = 32 * 2 ** 20
/** How long changes wait for company. A commit or upload costs several times as much as a file in it. */
const GATHER_MS = 200
const GATHERED_COUNT_MAX = 256

interface Deferred {
  record: JournaledChange
  readonly journal: Journal
  readonly inodes: readonly Inode[]
  readonly ended: PromiseWithResolvers<void>
  /** Until when the creation of an open file waits for its contents. */
  readonly patientUntilMs: number
  isJournaled: boolean
  upload?: () => Promise<StoredObject>
}

interface Dependencies {
  readonly link: DaemonLink
  readonly queue: ChangeQueue
  readonly cache: InodeCache
  log(message: string): void
}

/** Journals the changes that programs do not wait for, commits them in order, and reports their failure. */
export class WriteBehind {
  lostCount = 0
  lastLoss = ''
  readonly #dependencies: Dependencies
  readonly #pending = new Set<Deferred>()
  /** The newest pending changes, which have not been started. */
  readonly #gathered: Deferred[] = []
  /** The pending creations of opened files that have no contents yet, by inode. */
  readonly #opened = new Map<number, Deferred>()
  #journal: Journal | undefined
  /** Whether the journal has failed or holds a refused change. Either ends deferring. */
  #trouble: 'unwritable' | 'refused' | undefined
  #queuing: Promise<void> = Promise.resolve()
  #timer: NodeJS.Timeout | undefined
  #lastId = 0
  #unreported: unknown

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  get isEmpty(): boolean {
    return this.#pending.size === 0
  }

  /** Whether changes can be deferred. */
  get isOpen(): boolean {
    return this.#journal !== undefined && this.#trouble === undefined
  }

  /** Tries to start a journal. It never rejects. */
  async open(directory: string, header: JournalHeader): Promise<void> {
    if (this.#journal) return
    this.#trouble = undefined
    try {
      this.#journal = await Journal.create(directory, header)
    } catch (thrown) {
      this.#onJournalError(thrown)
    }
  }

  /** Commits everything and removes the journal, or leaves it to the daemon if it holds refused changes. */
  async close(): Promise<void> {
    await this.settled()
    const journal = this.#journal
    try {
      // If this fails, the journal must stay locked: a replay would take over this mount's session.
      if (this.#trouble === 'refused') journal?.append({ type: 'detached', mount: randomInt(2 ** 47) })
      this.#journal = undefined
      await (this.#trouble === 'refused' ? journal?.close() : journal?.remove())
    } catch (thrown) {
      this.#onJournalError(thrown)
    }
  }

  /**
   * Commits a change to delegated inodes in the background. Returns false if it cannot be journaled. A file that
   * `isOpened` is journaled only when it is closed, so that a replay does not create it without its contents.
   */
  defer(change: MountChange, inodes: readonly [Inode, ...Inode[]], isOpened = false): boolean {
    const { cache } = this.#dependencies
    const journal = this.#journal
    const record = { type: 'change', id: ++this.#lastId, path: cache.pathOf(inodes[0]), change } as const
    if (!journal || !(isOpened || this.#append(record))) return false
    const [ended, patientUntilMs] = [Promise.withResolvers<void>(), isOpened ? performance.now() + GATHER_MS : 0]
    const deferred: Deferred = { record, journal, inodes, ended, patientUntilMs, isJournaled: !isOpened }
    cache.hold(inodes)
    if (isOpened) this.#opened.set(inodes[0].id, deferred)
    this.#pending.add(deferred)
    if (this.#gathered.push(deferred) >= GATHERED_COUNT_MAX) this.#startReady()
    this.#timer ??= setTimeout(() => this.#startReady(), GATHER_MS)
    return true
  }

  /**
   * Adds a file's contents to its deferred creation, so that others never see it empty. Returns undefined if it is too
   * late for that, and otherwise a promise for the end of the commit.
   */
  fill(
    inode: Inode,
    file: NonNullable<JournaledChange['file']>,
    upload: () => Promise<StoredObject>,
  ): Promise<void> | undefined {
    const deferred = this.#opened.get(inode.id)
    if (!deferred || !this.#gathered.includes(deferred)) return undefined
    // Attributes that were set before the writes are committed after them.
    const repeat = {
      type: 'set',
      place: { at: inode.id, path: '' },
      atMs: Date.now(),
      metadata: file.metadata,
    } as const
    if (inode.unconfirmedCount > 1 && !(this.defer(repeat, [inode]) && this.#gathered.includes(deferred)))
      return undefined
    const record = { ...deferred.record, file }
    if (!this.#append(record)) return undefined
    Object.assign(deferred, { record, upload, isJournaled: true })
    this.#opened.delete(inode.id)
    return deferred.ended.promise
  }

  /** Makes sure that a file that is closed while empty survives this process. */
  async keepEmpty(inode: Inode): Promise<void> {
    const deferred = this.#opened.get(inode.id)
    if (!deferred || deferred.isJournaled) return
    deferred.isJournaled = this.#append(deferred.record)
    if (!deferred.isJournaled) await this.drain()
  }

  /** Resolves when everything that has been deferred so far is committed or refused. */
  settled(): Promise<unknown> {
    this.#start(this.#gathered.length)
    return Promise.all(Array.from(this.#pending, ({ ended }) => ended.promise))
  }

  /** Queues everything that has been deferred so far and then calls `next`, whose change can share their commit. */
  async followWith<Result>(next: () => Promise<Result>): Promise<Result> {
    let [result, isWanted]: [Promise<Result> | undefined, boolean] = [undefined, true]
    this.#start(this.#gathered.length, () => void (result = isWanted ? next() : undefined))
    await this.#dependencies.link.wait(this.#queuing).finally(() => (isWanted = false))
    return result ?? next()
  }

  /** Like `settled`, but throws `EIO` in an outage. */
  async drain(): Promise<void> {
    if (!this.isEmpty) await this.#dependencies.link.wait(this.settled())
  }

  async makeRoom(): Promise<void> {
    if ((this.#journal?.sizeBytes ?? 0) >= JOURNAL_BYTES_MAX) await this.drain()
    const [oldest] = this.#pending
    if (oldest && this.#pending.size >= DEFERRED_COUNT_MAX) await this.#dependencies.link.wait(oldest.ended.promise)
  }

  /** Records that changes were not saved. `isReported` means that the caller passes the error on by itself. */
  lose(path: string, thrown: unknown, isReported = false, keptIn?: string): void {
    this.lostCount++
    this.lastLoss = `${path}: ${asRoostError(thrown).message}${keptIn ? `; kept in ${keptIn}` : ''}`
    this.#dependencies.log(`could not save ${this.lastLoss}`)
    if (!isReported) this.reportLater(thrown)
  }

  /** Keeps an error for the next `report`, unless it is due to a damaged file, which must not affect others. */
  reportLater(thrown: unknown): void {
    if (!isUnreadable(thrown)) this.#unreported = thrown
  }

  /** Throws, once, the error of a deferred change. */
  report(): void {
    const thrown = this.#unreported
    this.#unreported = undefined
    if (thrown) throw thrown
  }

  /** Starts the gathered changes, except for a file that is just being written. Its `close` would have to wait. */
  #startReady(): void {
    const at = this.#gathered.findLastIndex(({ record }) => record.change.type === 'create')
    const last = this.#gathered[at]
    this.#start(last && !last.upload && performance.now() < last.patientUntilMs ? at : this.#gathered.length)
  }

  #start(count: number, onQueued?: () => void): void {
    const { cache, queue } = this.#dependencies
    const group = this.#gathered.splice(0, count)
    clearTimeout(this.#timer)
    this.#timer = this.#gathered.length > 0 ? setTimeout(() => this.#startReady(), GATHER_MS) : undefined
    if (group.length === 0) return
    this.#journal?.sync().catch((thrown: unknown) => this.#onJournalError(thrown))
    const uploading = Promise.all(group.map(async (one) => [one, await withContents(one).catch(asRoostError)] as const))
    this.#queuing = Promise.all([uploading, this.#queuing]).then(([uploaded]) => {
      for (const [deferred, change] of uploaded) {
        const { inodes, journal, record } = deferred
        const committing =
          change instanceof Error ? Promise.reject(change) : queue.add(change, inodes, { journal, id: record.id })
        cache.release(inodes)
        void this.#finish(deferred, committing)
      }
      onQueued?.()
    })
  }

  async #finish(deferred: Deferred, committing: Promise<unknown>): Promise<void> {
    const { record, journal, ended } = deferred
    await committing.catch((thrown: unknown) => {
      this.#trouble = 'refused'
      this.lose(record.path, thrown)
      if (deferred.isJournaled) this.#dependencies.log(`${record.path} stays in ${journal.path}; see \`roost doctor\``)
    })
    if (record.change.type === 'create') this.#opened.delete(record.change.inode ?? 0)
    this.#pending.delete(deferred)
    ended.resolve()
    try {
      if (this.isEmpty && this.#trouble !== 'refused') journal.trim()
    } catch (thrown) {
      this.#onJournalError(thrown)
    }
  }

  #append(record: JournaledChange): boolean {
    try {
      if (this.isOpen) this.#journal?.append(record)
    } catch (thrown) {
      this.#onJournalError(thrown)
    }
    return this.isOpen
  }

  #onJournalError(thrown: unknown): void {
    this.#trouble ??= 'unwritable'
    this.#dependencies.log(`cannot use a journal, so each close waits for the grid: ${asRoostError(thrown).message}`)
  }
}

async function withContents({ record: { change, file }, upload }: Deferred): Promise<MountChange> {
  if (change.type !== 'create' || !file || !upload) return change
  return { ...change, contents: contentsOf(await upload(), file.metadata) }
}
