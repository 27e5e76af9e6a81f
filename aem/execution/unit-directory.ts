import { randomUUID } from 'node:crypto'
import {
  appendFileSync,
  closeSync,
  existsSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { chown, lchown, mkdir, readdir, rmdir, unlink, writeFile } from 'node:fs/promises'
import { constants, uptime } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { mapDiskError, writeFileAtomic, writeFileAtomicSync } from '../../lib/common/disk/index.ts'
import type { CgroupRecord } from './cgroup/index.ts'
import {
  OUTPUT_STREAMS,
  parseUnitId,
  setupFailure,
  elementOrderOf,
  parseElementId,
  type OutputStream,
  type UnitExit,
  type UnitGpu,
  type UnitOrder,
  type UnitUsage,
  type UnitId,
} from '../protocol/index.ts'
import type { Image } from './images/index.ts'
import type { GpuAccess, Relay, SharedMount, UnitUser } from './isolation/index.ts'
import { PeersFiles } from './peers.ts'
import { readMark, type ProcessMark, type Remover } from './system/index.ts'
import { ACCOUNT_BLANK, parseAccount, parseEarlier } from './metering/index.ts'
import { EXIT_RECORD_BLANK, hasExitedItself, readWrapperFailure } from './shim/index.ts'
import { restoreOrder, storedOrderOf, type StoredOrder } from './stored-order.ts'

/**
 * The on-disk state of one unit:
 *
 * - `work` (the sandbox; see `NESTING` for a unit that is not isolated), `tmp`, `stdout`, `stderr` and `order`
 * - the shim's files (shim/shim.ts) and the peer files in `grid`
 * - `cgroup`, `confinement`, `etc-passwd`, `etc-group`, and `view`, the mount point for isolation
 * - `mounts`, the record of its mounted volumes (mounts/mount-record.ts)
 * - `folder-path`, if the unit sees its sandbox at another path (folder-path/stable-path.ts)
 * - `reclaimed`, while the machine's owner has suspended the unit
 * - `over-quota`, if the unit was killed for exceeding its disk limit
 * - in a runner (runners/runner.ts): `request`, and `takeover` once it belongs to one element
 * - `packing`, while the unit is frozen for a checkpoint
 *
 * Each start gets a unique directory name, so that a late shim cannot use the directory of a later start.
 */
export class UnitDirectory {
  readonly path: string
  readonly tmp: string
  readonly view: string
  readonly peers: PeersFiles
  #work: string | undefined
  /** The notes that the disk was too full for, by their file names. */
  #unsaved: Map<Note, string> | undefined

  constructor(path: string) {
    this.path = path
    this.tmp = join(path, 'tmp')
    this.view = join(path, 'view')
    this.peers = new PeersFiles(path)
  }

  /**
   * Creates a private directory with the order and preallocated exit files. Synchronous, because nothing waits for the
   * disk and the thread pool would triple the cost.
   */
  static create(
    root: string,
    order: UnitOrder,
    { name = order.unitId, isNested = false }: DirectoryOptions = {},
  ): UnitDirectory {
    const directory = new UnitDirectory(join(root, `${name}.${randomUUID().slice(0, 8)}`))
    mkdirSync(directory.path, PRIVATE_DIRECTORY)
    try {
      if (isNested) mkdirSync(join(directory.path, NESTING), { ...PRIVATE_DIRECTORY, recursive: true })
      for (const path of [directory.work, directory.tmp]) mkdirSync(path, PRIVATE_DIRECTORY)
      const files = { order: orderText(order), exit: EXIT_RECORD_BLANK, usage: ACCOUNT_BLANK, stdout: '', stderr: '' }
      for (const [file, text] of Object.entries(files)) writeFileSync(directory.#file(file), text, PRIVATE)
      if (order.limits.timeMs !== undefined) directory.setPaused(0)
      if (name === RUNNER_NAME) writeFileSync(directory.#file('takeover'), ' ', PRIVATE)
    } catch (thrown) {
      directory.remove()
      throw thrown
    }
    return directory
  }

  /** Lists the directories of the units and journals in `root`, with their ids. */
  static async list(root: string): Promise<{ unitId: string; directory: UnitDirectory }[]> {
    const found = []
    for (const name of await readdir(root)) {
      const directory = new UnitDirectory(join(root, name))
      const stem = name.replace(/\.([0-9a-f]{8}|journal)$/, '')
      const unitId = stem === RUNNER_NAME ? (directory.readTakeover()?.unitId ?? '') : stem
      if (parseUnitId(unitId)) found.push({ unitId, directory })
    }
    return found
  }

  /** Returns the directory that holds a sandbox. */
  static ofSandbox(work: string): UnitDirectory {
    const parent = dirname(work)
    return new UnitDirectory(parent.endsWith(`/${NESTING}`) ? parent.slice(0, -NESTING.length - 1) : parent)
  }

  /** The sandbox. */
  get work(): string {
    this.#work ??= join(this.path, existsSync(this.#file(NESTING)) ? NESTING : '', 'work')
    return this.#work
  }

  /** The directories that the unit reaches as `..`, `../..` and so on, if they hold nothing of roost's. */
  get sandboxParents(): string[] {
    const parents: string[] = []
    for (let path = dirname(this.work); path.length > this.path.length; path = dirname(path)) parents.push(path)
    return parents
  }

  /** The path at which the unit sees its sandbox. */
  get visibleWork(): string {
    const file = this.#file('folder-path')
    // A power failure can leave the file empty.
    return (existsSync(file) && readFileSync(file, 'utf8')) || this.work
  }

  writeVisibleWork(path: string): void {
    writeFileSync(this.#file('folder-path'), path, PRIVATE)
  }

  stream(name: OutputStream): string {
    return this.#file(name)
  }

  /** Checks whether an output stream is empty. Returns false if that is unknown. */
  isEmpty(name: OutputStream): boolean {
    try {
      return lstatSync(this.#file(name)).size === 0
    } catch {
      return false
    }
  }

  async writeOrder(order: UnitOrder): Promise<void> {
    await this.#replace('order', orderText(order))
  }

  /** Replaces the order of an ended unit durably, and keeps the boot in which it ran. */
  async rewriteOrder(order: UnitOrder): Promise<void> {
    const record = JSON.parse(readFileSync(this.#file('order'), 'utf8')) as object
    await writeFileAtomic(this.#file('order'), JSON.stringify({ ...record, order: storedOrderOf(order) }))
  }

  writeOrderSync(order: UnitOrder): void {
    writeFileAtomicSync(this.#file('order'), orderText(order), { sync: false })
  }

  /** Gives a runner's directory to an element. It overwrites in place, which works on a full disk. */
  writeTakeover(takeover: Takeover): void {
    writeFileSync(this.#file('takeover'), JSON.stringify(takeover), { flag: 'r+' })
  }

  readTakeover(): Takeover | undefined {
    if (!basename(this.path).startsWith(RUNNER_NAME)) return undefined
    try {
      return JSON.parse(readFileSync(this.#file('takeover'), 'utf8')) as Takeover
    } catch {
      return undefined
    }
  }

  /** Records the exit of a unit that ran without a shim of its own. */
  markExited(code: number): void {
    this.claim()
    writeFileSync(this.#file('exit'), `exited ${code} . itself\n`, { flag: 'r+' })
  }

  /** Reads the order and whether it is from the current boot. Returns undefined if it was not fully written. */
  readOrder(): { order: UnitOrder; isFromThisBoot: boolean } | undefined {
    try {
      const record = JSON.parse(readFileSync(this.#file('order'), 'utf8')) as { bootId: string; order: StoredOrder }
      const stored = restoreOrder(record.order)
      // A runner's order may still be that of its first element.
      const element = parseElementId(parseUnitId(this.readTakeover()?.unitId ?? '')?.jobId ?? '')?.element
      const order = element === undefined ? stored : elementOrderOf(stored, element)
      return { order, isFromThisBoot: record.bootId === BOOT_ID }
    } catch {
      return undefined
    }
  }

  get shim(): ProcessMark | undefined {
    return readMark(this.#file('shim'))
  }

  get group(): ProcessMark | undefined {
    return readMark(this.#file('group'))
  }

  /** Records an attached process as both shim and unit, and claims the unit. */
  attach({ pid, begun }: ProcessMark): void {
    for (const name of ['group', 'shim', 'claim']) writeFileSync(this.#file(name), `${pid} ${begun}\n`, PRIVATE)
  }

  get isAttached(): boolean {
    const { group, shim } = this
    return group !== undefined && group.pid === shim?.pid
  }

  get isClaimed(): boolean {
    return existsSync(this.#file('claim'))
  }

  /** Prevents the shim from starting the unit. Returns false if the shim has already claimed it. */
  claim(): boolean {
    try {
      closeSync(openSync(this.#file('claim'), 'wx', 0o600))
      return true
    } catch {
      return false
    }
  }

  /** Records that the shim is dead, so that a unit that has not run its command yet exits instead. */
  declareDead(): void {
    this.writeNote('dead', '')
  }

  /** Records that the unit may have processes that are not descendants of its shim. */
  markEntered(): void {
    closeSync(openSync(this.#file('entered'), 'w', PRIVATE.mode))
  }

  /** Keeps the shim from reporting leftover processes. */
  markQuiet(): void {
    closeSync(openSync(this.#file('quiet'), 'w', PRIVATE.mode))
  }

  /** The files from which a mount learns that the unit's lease, or the unit, has ended. */
  get fence(): { readonly leaseFile: string; readonly endFiles: readonly string[] } {
    return { leaseFile: this.#file('lease'), endFiles: ['unleased', 'exit', 'verdict'].map((name) => this.#file(name)) }
  }

  /** Sets the lease's expiry, as time since boot. The record has a fixed length, so renewals need no disk space. */
  lease(untilMs: number, frozenMsMax?: number): void {
    const bound = frozenMsMax ? ` ${Math.ceil(frozenMsMax / 1_000)}` : ''
    this.#overwrite('lease', `${String(Math.floor(untilMs / 1_000)).padEnd(LEASE_CHARS)}${bound}\n`)
  }

  /** Makes the shim keep the unit frozen after a delay, until the next call. An infinite delay lifts that. */
  setCurfew(inMs: number): void {
    if (inMs === Infinity) rmSync(this.#file('curfew'), { force: true })
    else this.#overwrite('curfew', `${String(Math.ceil(uptime() + inMs / 1_000)).padEnd(LEASE_CHARS)}\n`)
  }

  /** Replaces or removes the time limit that the shim enforces. */
  setTimeLimit(timeMs = 0): void {
    this.#overwrite('limit', `${String(Math.ceil(timeMs)).padEnd(LIMIT_CHARS)}\n`)
  }

  /** Why `setTimeLimit` would have no effect, if that is so. */
  get timeLimitRefusal(): string | undefined {
    if (existsSync(this.#file('timeout'))) return 'the unit has already reached its time limit'
    const { rereadsLimit } = JSON.parse(readFileSync(this.#file('order'), 'utf8')) as { rereadsLimit?: true }
    return rereadsLimit ? undefined : 'the unit was started by an older version of roost'
  }

  #overwrite(name: string, text: string): void {
    const path = this.#file(name)
    const file = openSync(path, existsSync(path) ? 'r+' : 'w', PRIVATE.mode)
    try {
      writeSync(file, text, 0)
    } finally {
      closeSync(file)
    }
  }

  /**
   * Replaces a note, even on a full disk. It is then kept in memory and overwritten in place, so that a new one at least
   * leaves an empty file for the shim and the next daemon.
   */
  writeNote(name: Note, text: string): void {
    try {
      writeFileAtomicSync(this.#file(name), text, { sync: false })
      this.#unsaved?.delete(name)
    } catch (thrown) {
      if (mapDiskError(thrown, this.path).code !== 'DISK_FULL') throw thrown
      this.#unsaved = new Map(this.#unsaved).set(name, text)
      try {
        this.#overwrite(name, text)
      } catch {
        // This daemon has the note in memory.
      }
    }
  }

  readNote(name: Note): string | undefined {
    try {
      return this.#unsaved?.get(name) ?? readFileSync(this.#file(name), 'utf8')
    } catch {
      return undefined
    }
  }

  removeNote(name: Note): void {
    rmSync(this.#file(name), { force: true })
    this.#unsaved?.delete(name)
  }

  /** Whether the lease has expired, so that the shim has frozen the unit or is about to. */
  get isFrozen(): boolean {
    try {
      const [, untilS] = /^(\d+) +\d/.exec(readFileSync(this.#file('lease'), 'utf8')) ?? []
      return uptime() >= Number(untilS)
    } catch {
      return false
    }
  }

  /** Ends a suspension, but leaves it to the shim to thaw the unit. */
  leaveFrozen(): void {
    if (existsSync(this.#file('suspended'))) renameSync(this.#file('suspended'), this.#file('frozen'))
    this.unmarkSuspended()
  }

  /** Records that the unit is about to be killed without a lease. */
  async markUnleased(): Promise<void> {
    await writeFile(this.#file('unleased'), '', PRIVATE)
  }

  /** Reads the shim's exit record. Returns undefined until it is written. */
  readExit(): UnitExit | undefined {
    try {
      const text = readFileSync(this.#file('exit'), 'utf8')
      const exit = parseExit(text, this.path)
      const hasFailed = exit?.kind === 'exited' && exit.code !== 0
      const failure = /^failed (.+)\n/m.exec(text)?.[1] ?? (hasFailed && readWrapperFailure(this.path, exit.code))
      if (failure) return setupFailure(failure)
      const [, kind, reason] = /^killed (oom|signalled) (.+)\n/m.exec(text) ?? []
      // Only the signal at the output limit can be handled. A program that exits on it has been stopped all the same.
      if (hasFailed && kind === 'signalled') return { kind, signal: 'XFSZ', reason: reason! }
      if (exit?.kind !== 'signalled') return exit
      const quota = this.readNote('over-quota')
      if (quota) return { kind: 'over-quota', quotaBytes: Number(quota) }
      if (reason === undefined) return exit
      return kind === 'oom' ? { kind, reason } : { ...exit, reason }
    } catch {
      return undefined
    }
  }

  /** Records why the unit is about to be killed, in its exit record and its stderr. Never throws. */
  markKilled({ kind, reason }: { readonly kind: 'oom' | 'signalled'; readonly reason: string }): void {
    try {
      appendFileSync(this.#file('exit'), `killed ${kind} ${reason}\n`)
      appendFileSync(this.stream('stderr'), `roost: ${reason}; stopping the unit\n`)
    } catch {
      // The unit must be killed even if the disk is full.
    }
  }

  /** Records that the unit is about to be killed for exceeding its disk limit. */
  markOverQuota(quotaBytes: number): void {
    this.writeNote('over-quota', `${quotaBytes}\n`)
  }

  /** Reads the usage that the shim wrote at exit. Empty until then. */
  readUsage(): UnitUsage {
    return parseAccount(this.#accountText())
  }

  /** Reads the usage that the shim inherited from its earlier units. */
  readEarlierUsage(): UnitUsage {
    return parseEarlier(this.#accountText())
  }

  #accountText(): string {
    try {
      return readFileSync(this.#file('usage'), 'utf8')
    } catch {
      return ''
    }
  }

  /** Records an exit status determined by the daemon instead of the shim. */
  async writeExit(exit: UnitExit): Promise<void> {
    await writeFile(this.#file('verdict'), JSON.stringify(exit), PRIVATE)
  }

  /** Reads the status recorded by `writeExit`. */
  readVerdict(): UnitExit | undefined {
    try {
      return JSON.parse(readFileSync(this.#file('verdict'), 'utf8')) as UnitExit
    } catch {
      return undefined
    }
  }

  /** When the end of a finished unit was recorded, in Unix time. */
  get endedAtMs(): number | undefined {
    return lstatSync(this.#file(this.readExit() ? 'exit' : 'verdict'), { throwIfNoEntry: false })?.mtimeMs
  }

  /** When the unit's shim last received TERM, in Unix time. The shell shim may record it only when the unit ends. */
  get interruptedAtMs(): number | undefined {
    return lstatSync(this.#file('interrupted'), { throwIfNoEntry: false })?.mtimeMs
  }

  /** The default path of the unit's socket, which need not be recorded. */
  get socket(): string {
    return this.#file('socket')
  }

  /** Returns the path recorded by `writeSocketPath`, if any. */
  readSocketPath(): string | undefined {
    const file = this.#file('socket-path')
    try {
      return existsSync(file) ? readFileSync(file, 'utf8') : undefined
    } catch {
      return undefined
    }
  }

  writeSocketPath(path: string): void {
    writeFileSync(this.#file('socket-path'), path, PRIVATE)
  }

  /** Returns the location of the unit's cgroup, if it has one. */
  readCgroup(): CgroupRecord | undefined {
    try {
      const record = JSON.parse(readFileSync(this.#file('cgroup'), 'utf8')) as CgroupRecord
      // Accept only groups named after this directory, so that a tampered file cannot target another group.
      const isOurs = Object.values(record.directories).every((directory) => basename(directory) === basename(this.path))
      return isOurs ? record : undefined
    } catch {
      return undefined
    }
  }

  async writeCgroup(record: CgroupRecord): Promise<void> {
    await writeFile(this.#file('cgroup'), JSON.stringify(record), PRIVATE)
  }

  /** Returns the unit's confinement, if it is confined. */
  readConfinement(): Confinement | undefined {
    try {
      return JSON.parse(readFileSync(this.#file('confinement'), 'utf8')) as Confinement
    } catch {
      return undefined
    }
  }

  /** Stores the confinement and creates the mount point for isolation. */
  async writeConfinement(confinement: Confinement): Promise<void> {
    await mkdir(this.view, { ...PRIVATE_DIRECTORY, recursive: true })
    await this.#replace('confinement', JSON.stringify(confinement))
  }

  /** For a unit with GPUs: how many seconds the machine had been suspended since it booted, when the unit started. */
  get sleptAtStartS(): number | undefined {
    return readNumber(this.#file('slept'))
  }

  async markSlept(sleptS: number): Promise<void> {
    await this.#replace('slept', `${Math.round(sleptS)}\n`)
  }

  /** When the unit was suspended, in seconds since boot. Undefined if it is not suspended. */
  get suspendedAtS(): number | undefined {
    const text = this.readNote('suspended')
    if (text === undefined) return undefined
    if (Number(text) > 0) return Number(text)
    // An earlier daemon had no space for the time.
    const stats = lstatSync(this.#file('suspended'), { throwIfNoEntry: false })
    return stats && uptime() - (Date.now() - stats.mtimeMs) / 1_000
  }

  markSuspended(atS: number): void {
    this.writeNote('suspended', `${atS}\n`)
  }

  unmarkSuspended(): void {
    this.removeNote('suspended')
  }

  /** True if the unit is suspended only for a checkpoint, so that no user will resume it. */
  get isBeingPacked(): boolean {
    return existsSync(this.#file('packing'))
  }

  set isBeingPacked(isSo: boolean) {
    if (isSo) closeSync(openSync(this.#file('packing'), 'w', PRIVATE.mode))
    else rmSync(this.#file('packing'), { force: true })
  }

  /** Raises the time that does not count towards the time limit. */
  setPaused(pausedMs: number): void {
    const path = this.#file('paused')
    writeFileSync(path, `${pausedMs}\n`, { ...PRIVATE, flag: existsSync(path) ? 'r+' : 'w' })
  }

  /** Adds to the unit's total suspended time. A unit with a time limit starts with the file, so this needs no space. */
  addPaused(pausedMs: number): void {
    const beforeMs = Number(this.readNote('paused')) || 0
    this.writeNote('paused', `${Math.round(beforeMs + pausedMs)}\n`)
  }

  /** Changes the owner of the unit's writable files, without following links. Without `entersWork`, skips the sandbox's contents. */
  async changeOwner(
    { uid, gid }: { readonly uid: number; readonly gid: number },
    { entersWork = true } = {},
  ): Promise<void> {
    // Walk manually: a recursive `readdir` follows links, and a restored sandbox may have one to /etc. Use bytes: a
    // name that is not UTF-8 could decode to the name of such a link.
    const paths: Buffer[] = (entersWork ? [this.work, this.tmp] : [this.tmp]).map((path) => Buffer.from(path))
    if (!entersWork) await lchown(this.work, uid, gid)
    for (const path of paths) {
      await lchown(path, uid, gid)
      for (const entry of await readdir(path, { withFileTypes: true, encoding: 'buffer' })) {
        const below = Buffer.concat([path, Buffer.from('/'), entry.name])
        if (entry.isDirectory()) paths.push(below)
        // Skip files that have the right owner, because a new change time would make them look modified.
        else if (lstatSync(below).uid !== uid) await lchown(below, uid, gid)
      }
    }
    // A program may reopen its output through /dev/stdout.
    for (const name of OUTPUT_STREAMS) await chown(this.stream(name), uid, gid)
  }

  /**
   * Removes the peer and account files, which only the unit's own processes read. Never rejects: whatever stays is
   * removed with the directory.
   */
  async trim(): Promise<void> {
    const { peers, hosts, directory } = this.peers
    const files = [peers, hosts, this.#file('etc-passwd'), this.#file('etc-group')].filter((file) => existsSync(file))
    await Promise.allSettled(files.map((file) => unlink(file)))
    await Promise.allSettled([rmdir(directory)])
  }

  /** Removes the directory synchronously. Use it only for units that never started. */
  remove(): void {
    this.removeSocket()
    rmSync(this.path, { recursive: true, force: true })
  }

  /** Removes the directory in a child process, whatever the unit left in it. */
  async removeInBackground(remover: Remover): Promise<void> {
    this.removeSocket()
    await remover.remove(this.path)
  }

  /**
   * Removes the socket and its temporary directory. The unit could have forged the path, so only a socket and an empty
   * directory are removed.
   */
  removeSocket(): void {
    const path = this.readSocketPath() ?? this.socket
    if (lstatSync(path, { throwIfNoEntry: false })?.isSocket()) rmSync(path, { force: true })
    if (dirname(path) !== this.path) removeEmpty(dirname(path))
  }

  /** Replaces a file atomically. */
  async #replace(name: string, text: string): Promise<void> {
    await writeFileAtomic(this.#file(name), text, { sync: false })
  }

  #file(name: string): string {
    return `${this.path}/${name}`
  }
}

/**
 * Parses `exited 3 .`, `timeout 143 .`, `oom 137 .` or `unleased 143 .`; the full stop marks a complete record. A
 * status above 128 means a signal unless `itself` follows, or the wrapper's record in `directory` says so.
 */
function parseExit(text: string, directory: string): UnitExit | undefined {
  const match = /^(exited|timeout|oom|unleased) (\d{1,3}) \.\s(itself)?/.exec(text)
  if (!match) return undefined
  if (match[1] !== 'exited') return { kind: match[1] as 'timeout' | 'oom' | 'unleased' }
  const status = Number(match[2])
  const isOwnCode = status <= 128 || match[3] !== undefined || hasExitedItself(directory)
  const signal = isOwnCode ? undefined : SIGNAL_BY_NUMBER.get(status - 128)
  return signal === undefined ? { kind: 'exited', code: status } : { kind: 'signalled', signal }
}

function orderText(order: UnitOrder): string {
  return JSON.stringify({ bootId: BOOT_ID, order: storedOrderOf(order), rereadsLimit: true })
}

function readNumber(file: string): number | undefined {
  try {
    const number = Number(readFileSync(file, 'utf8'))
    return Number.isFinite(number) ? number : undefined
  } catch {
    return undefined
  }
}

function removeEmpty(directory: string): void {
  try {
    rmdirSync(directory)
  } catch {
    // The directory is already gone or is not ours.
  }
}

const SIGNAL_BY_NUMBER: ReadonlyMap<number, string> = new Map(
  // The first name of a number is the usual one: ABRT, not IOT.
  Object.entries(constants.signals)
    .reverse()
    .map(([name, number]) => [number, name.slice('SIG'.length)]),
)

/**
 * The directories above the sandbox of a unit that is not isolated. They keep paths such as `../results` and
 * `../../tmp` away from roost's files. scripts/shim.pl and scripts/reap.sh repeat this path.
 */
const NESTING = 'up/up/up'

/** The small files that suspending, resuming or killing a unit writes. */
type Note = 'suspended' | 'paused' | 'reclaimed' | 'over-quota' | 'dead'

interface DirectoryOptions {
  /** Default: the unit's id. */
  readonly name?: string | undefined
  /** Whether the sandbox is below `NESTING`. */
  readonly isNested?: boolean
}

/** The home directory of a unit that runs in the user's folder, relative to its temporary directory. */
export const HOME_NAME = '.home'

/** Replaces the unit id in the name of a runner's directory. */
export const RUNNER_NAME = 'runner'
/** Follows the id in the name of a journal's directory. */
export const JOURNAL_SUFFIX = '.journal'

/** Says which element has a runner's directory, and what the runner had used before it. */
export interface Takeover {
  readonly unitId: UnitId
  readonly journal: UnitId
  readonly earlier: UnitUsage
}

/** The fixed width of a changed time limit, which fits a year in milliseconds. */
const LIMIT_CHARS = 12

/** The fixed width of the expiry in a lease file, which fits any uptime in seconds. */
const LEASE_CHARS = 12

/** With an explicit encoding, Node writes a file in one native call. */
const PRIVATE = { mode: 0o600, encoding: 'utf8' } as const
const PRIVATE_DIRECTORY = { mode: 0o700 } as const

export const BOOT_ID = bootId()

/** Returns the id of the current boot, or an empty string if the system has none. */
function bootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  } catch {
    return ''
  }
}

/**
 * How a unit is isolated from the machine. Stored in its directory, because the configuration may change across a
 * restart.
 */
export interface Confinement {
  readonly hasNetwork: boolean
  /** The user that the unit runs as. Default: the daemon's user. */
  readonly user?: UnitUser
  /** The name of the job's owner, for a `user` that has none. */
  readonly memberName?: string
  /** The container image, if any. */
  readonly image?: Image
  /** Set for another member's unit, which runs under the guard. With a `relay`, its network is private. */
  readonly guard?: { readonly relay?: Relay }
  /** Set if the machine's owner has closed private networks to transfers for the unit: the ranges that stay open. */
  readonly allowedPrivate?: readonly string[]
  readonly shares?: readonly SharedMount[]
  readonly unallocatedGpus?: readonly UnitGpu[]
  readonly gpuAccess?: GpuAccess
}
