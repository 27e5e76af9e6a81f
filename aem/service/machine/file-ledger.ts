import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  watch,
  type FSWatcher,
} from 'node:fs'
import { uptime } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import koffi from 'koffi'
import type { StateFile } from '../../../lib/common/disk/index.ts'
import type { PluginCheck } from '../../../overlay/contract/index.ts'
import { RoostError, type Log } from '../../../overlay/index.ts'
import { BOOT_ID, markOf, type BackEnd, type ProcessMark } from '../../execution/index.ts'
import type { Capacity, GridClaims, MachineLedger } from '../../protocol/index.ts'
import { entryFile, hasLiveDaemon, processesOf, survivingClaims, type Entry } from './entry.ts'

const flock: (fd: number, operation: number) => number = koffi.load(null).func('int flock(int, int)')
const LOCK_EX = 2
const LOCK_NB = 4
/** How long the event loop may wait for the lock. A holder needs it only to read and write a few small files. */
const LOCK_WAIT_MS = 100
/** How often the ledger is read without a notification, since the end of a dead daemon's unit changes no file. */
const POLL_MS = 1_000
/** How long all of a dead daemon's claims stand, so that a process that it has just spawned can record its id. */
const SPAWN_MS = 2_000
/** The refusal that other members see. The details name local paths, so only the log and `roost doctor` have them. */
const UNUSABLE = 'the node cannot tell what other grids use of its machine; see `roost doctor` there'

export interface LedgerOptions {
  readonly directory: string
  /** Creates the directory if it is missing, or throws. */
  readonly prepare: () => void
  /** This daemon's name in the ledger, which survives a restart. */
  readonly name: string
  readonly dataDir: string
  readonly log: Pick<Log, 'warn'>
  readonly launcher: Pick<BackEnd, 'capacity' | 'orderOf' | 'directoryOf' | 'journals'>
}

/**
 * The machine's ledger as a directory with one file per daemon. The lock is a `flock` on the directory, which the kernel
 * releases if its holder dies. While an entry cannot be read, or its own cannot be written, a daemon grants nothing.
 */
export class FileLedger implements MachineLedger {
  readonly #options: LedgerOptions
  readonly #file: StateFile<Entry>
  readonly #daemon = markOf(process.pid)!
  /** The other daemons' standing claims, by path. */
  #entries = new Map<string, Entry>()
  readonly #deadSinceMs = new Map<string, number>()
  #published: Entry | undefined
  #hasChanged = false
  #isLockStuck = false
  #isClosed = false
  readonly #faults = new Map<'read' | 'write', string>()
  #watcher: FSWatcher | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(options: LedgerOptions) {
    const { directory, name, prepare } = (this.#options = options)
    this.#file = entryFile(join(directory, `${name}.json`))
    try {
      prepare()
      accessSync(directory, constants.R_OK | constants.W_OK)
    } catch (cause) {
      throw new RoostError(
        'DIRECTORY_UNWRITABLE',
        `cannot use ${directory} as the machine ledger: ${(cause as Error).message}`,
        {
          cause,
          hint: 'set plugins.aem.ledger to a local directory that all daemons on this machine can write to',
        },
      )
    }
    this.#read()
  }

  get hardware(): Capacity {
    return this.#options.launcher.capacity
  }

  get others(): readonly GridClaims[] {
    return [...this.#entries.values()]
  }

  /** How many processors the daemons before this one confine their jobs to, so that this one can take different ones. */
  get pinnedCount(): number {
    return [...this.#entries]
      .filter(([path, { capacity }]) => path < this.#file.path && capacity.cores < this.hardware.cores)
      .reduce((sum, [, { capacity }]) => sum + capacity.cores, 0)
  }

  exclusively(decide: () => string | undefined): string | undefined {
    let fd: number
    try {
      fd = openSync(this.#options.directory, 'r')
    } catch {
      return UNUSABLE
    }
    try {
      return this.#lock(fd) ? (this.#read() ?? decide()) : "another grid's daemon is allocating the machine"
    } finally {
      closeSync(fd)
    }
  }

  publish(own: GridClaims): string | undefined {
    if (this.#isClosed) return 'the node is shutting down'
    return this.#attempt('write', () => {
      const known = new Map(this.#published?.units.map(({ unitId, processes }) => [unitId, processes]))
      const units = own.units.map((unit) => {
        const processes = known.get(unit.unitId)
        return { ...unit, processes: processes?.length === 2 ? processes : this.#processesOf(unit.unitId) }
      })
      const entry = { ...own, units, bootId: BOOT_ID, daemon: this.#daemon, dataDir: this.#options.dataDir } as Entry
      if (isDeepStrictEqual(entry, this.#published) && existsSync(this.#file.path)) return
      this.#options.prepare()
      this.#file.writeSync(entry)
      this.#published = entry
    })
  }

  watch(listener: (hasChanged: boolean) => void): void {
    const { directory, log } = this.#options
    const review = (): void => {
      this.#read()
      const hasChanged = this.#hasChanged
      this.#hasChanged = false
      listener(hasChanged)
    }
    const warn = (error: unknown): void => log.warn({ error }, 'cannot watch the machine ledger; polling it instead')
    this.#timer = setInterval(review, POLL_MS).unref()
    try {
      this.#watcher = watch(directory, { persistent: false }, (_event, name) => {
        if (this.#isOtherEntry(join(directory, name ?? ''))) review()
      }).on('error', warn)
    } catch (error) {
      warn(error)
    }
  }

  /** Gives a running daemon time to notice a new ledger and to enter its units. */
  async waitForOthers(timeoutMs: number): Promise<void> {
    for (
      const untilMs = performance.now() + timeoutMs;
      this.#entries.size === 0 && performance.now() < untilMs;
      this.#read()
    )
      await pause(POLL_MS / 10)
  }

  check(): PluginCheck {
    const [name, { directory }, [fault]] = ['machine ledger', this.#options, this.#faults.values()]
    if (fault === undefined) return { name, state: 'ok', detail: `${directory}; other daemons: ${this.#entries.size}` }
    return { name, state: 'failed', detail: fault, hint: `no job starts on this node until ${directory} is usable` }
  }

  /** Stops watching. The entry stays if it has claims, because units outlive the daemon. */
  close(): void {
    clearInterval(this.#timer)
    this.#watcher?.close()
    const last = this.#published
    if (last && hasClaims(last)) this.publish({ ...last, waiting: undefined })
    else if (last) this.#attempt('write', () => rmSync(this.#file.path, { force: true }))
    this.#isClosed = true
  }

  /** Takes the lock. After a timeout it stops waiting, so that a suspended holder does not stall this daemon too. */
  #lock(fd: number): boolean {
    const untilMs = performance.now() + LOCK_WAIT_MS
    while (flock(fd, LOCK_EX | LOCK_NB) !== 0) {
      this.#isLockStuck ||= performance.now() > untilMs
      if (this.#isLockStuck) return false
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1)
    }
    this.#isLockStuck = false
    return true
  }

  #read(): string | undefined {
    return this.#attempt('read', () => {
      const { directory, prepare } = this.#options
      prepare()
      const listed = readdirSync(directory).map((name) => join(directory, name))
      const entries = new Map<string, Entry>()
      // Known entries are included, because a listing can miss a file that is being replaced.
      for (const path of new Set([...listed.filter((one) => this.#isOtherEntry(one)), ...this.#entries.keys()])) {
        const entry = this.#standingClaims(path)
        if (entry) entries.set(path, entry)
      }
      this.#hasChanged ||= !isDeepStrictEqual(entries, this.#entries)
      this.#entries = entries
    })
  }

  #standingClaims(path: string): Entry | undefined {
    const known = this.#entries.get(path)
    // Units keep running if a cleaner of temporary files deletes their entry.
    const entry = readEntry(path) ?? (known && { ...known, reservations: [] })
    if (!entry || hasLiveDaemon(entry)) {
      this.#deadSinceMs.delete(path)
      return entry
    }
    const sinceMs = this.#deadSinceMs.get(path) ?? performance.now()
    this.#deadSinceMs.set(path, sinceMs)
    const maySpawn = entry.bootId === BOOT_ID && performance.now() - sinceMs < SPAWN_MS
    if (maySpawn && entry.units.some(({ processes }) => processes.length === 0)) return entry
    const left = survivingClaims(entry, Date.now())
    return hasClaims(left) ? left : undefined
  }

  #isOtherEntry(path: string): boolean {
    return path.endsWith('.json') && path !== this.#file.path
  }

  #processesOf(unitId: string): ProcessMark[] {
    const { launcher } = this.#options
    // Asking for the directory of an element that has ended in a runner would create one.
    if (launcher.journals?.find(unitId)) return []
    try {
      return launcher.orderOf(unitId) ? processesOf(launcher.directoryOf(unitId)) : []
    } catch {
      // The unit has no directory yet.
      return []
    }
  }

  /** Runs a file operation. If it fails, logs that once and returns a refusal. */
  #attempt(kind: 'read' | 'write', operation: () => void): string | undefined {
    try {
      operation()
      this.#faults.delete(kind)
      return undefined
    } catch (error) {
      if (!this.#faults.has(kind)) this.#options.log.warn({ error }, `failed to ${kind} the machine ledger`)
      this.#faults.set(kind, (error as Error).message)
      return UNUSABLE
    }
  }
}

function hasClaims({ units, reservations }: Entry): boolean {
  return units.length + reservations.length > 0
}

/** Reads an entry. Ignores an unusable one from before this boot, which a power failure may have truncated. */
function readEntry(path: string): Entry | undefined {
  try {
    return entryFile(path).read()
  } catch (error) {
    if (statSync(path).mtimeMs < Date.now() - uptime() * 1_000) return undefined
    throw error
  }
}
