import { randomUUID } from 'node:crypto'
import {
  closeSync,
  existsSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { chown, lchown, mkdir, readdir, rename, writeFile } from 'node:fs/promises'
import { constants } from 'node:os'
import { basename, dirname, join } from 'node:path'
import type { CgroupRecord } from './cgroup/index.ts'
import type { Confinement } from './confinement.ts'
import {
  OUTPUT_STREAMS,
  parseUnitId,
  type OutputStream,
  type UnitExit,
  type UnitOrder,
  type UnitUsage,
} from '../protocol/index.ts'
import { PeersFiles } from './peers.ts'
import { readMark, type ProcessMark, type Remover } from './system/index.ts'
import { ACCOUNT_BLANK, parseAccount, parseEarlier } from './metering/index.ts'
import { EXIT_RECORD_BLANK } from './shim/index.ts'

/**
 * What is on disk of one unit: `work` (its sandbox), `tmp`, `stdout`, `stderr`, the `order`, and the files through which
 * the shim speaks (shim.ts); `grid`, which says where the other units are; `view`, where an isolated unit's view of the machine is put together;
 * `cgroup`, where its control group is; `confinement`, how it is kept apart; `over-quota`, where it was killed for that; and `checkpoint-N`, copies of the sandbox, with `packing` while one is made. Every start has a directory with a name of its own, so that a shim that comes too late finds
 * the path of its life gone and not somebody else's.
 */
export class UnitDirectory {
  readonly path: string
  readonly work: string
  readonly tmp: string
  readonly view: string
  readonly peers: PeersFiles

  constructor(path: string) {
    this.path = path
    this.work = join(path, 'work')
    this.tmp = join(path, 'tmp')
    this.view = join(path, 'view')
    this.peers = new PeersFiles(path)
  }

  /**
   * Makes it, readable by nobody else, with the order in it and room for what the shim writes at the end. None of this waits for the disk, and to
   * hand each call to another thread costs three times the call.
   */
  static create(root: string, order: UnitOrder): UnitDirectory {
    const directory = new UnitDirectory(join(root, `${order.unitId}.${randomUUID().slice(0, 8)}`))
    mkdirSync(directory.path, PRIVATE_DIRECTORY)
    try {
      for (const path of [directory.work, directory.tmp]) mkdirSync(path, PRIVATE_DIRECTORY)
      const files = { order: orderText(order), exit: EXIT_RECORD_BLANK, usage: ACCOUNT_BLANK, stdout: '', stderr: '' }
      for (const [name, text] of Object.entries(files)) writeFileSync(directory.#file(name), text, PRIVATE)
    } catch (thrown) {
      directory.remove()
      throw thrown
    }
    return directory
  }

  /** Those under `root`, with the id that their name says. */
  static async list(root: string): Promise<{ unitId: string; directory: UnitDirectory }[]> {
    const found = []
    for (const name of await readdir(root)) {
      const unitId = name.replace(/\.[0-9a-f]{8}$/, '')
      if (parseUnitId(unitId)) found.push({ unitId, directory: new UnitDirectory(join(root, name)) })
    }
    return found
  }

  stream(name: OutputStream): string {
    return this.#file(name)
  }

  /** False where that cannot be seen. */
  isEmpty(name: OutputStream): boolean {
    try {
      return lstatSync(this.#file(name)).size === 0
    } catch {
      return false
    }
  }

  async keepOrder(order: UnitOrder): Promise<void> {
    await this.#replace('order', orderText(order))
  }

  /** The order, and whether the machine was started anew since; undefined where it was never written whole. */
  readOrder(): { order: UnitOrder; isFromThisBoot: boolean } | undefined {
    try {
      const record = JSON.parse(readFileSync(this.#file('order'), 'utf8')) as { bootId: string; order: UnitOrder }
      return { order: record.order, isFromThisBoot: record.bootId === BOOT_ID }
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

  /** Has a process that runs already for its unit: it stands where a shim and its unit would, and nobody will begin another. */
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

  /** Takes the right to start away from the shim; false where the shim has it already. */
  claim(): boolean {
    try {
      closeSync(openSync(this.#file('claim'), 'wx', 0o600))
      return true
    } catch {
      return false
    }
  }

  /** Says that the shim is gone: a unit that has not come to its command yet will not. */
  declareDead(): void {
    closeSync(openSync(this.#file('dead'), 'w', 0o600))
  }

  /** Says that processes of it may be no descendants of its shim. */
  markEntered(): void {
    closeSync(openSync(this.#file('entered'), 'w', PRIVATE.mode))
  }

  /** Lets the unit run until then, by the time since the machine began. The text is always as long, and takes no new room on the disk. */
  lease(untilMs: number): void {
    const path = this.#file('lease')
    const file = openSync(path, existsSync(path) ? 'r+' : 'w', PRIVATE.mode)
    try {
      writeSync(file, `${String(Math.floor(untilMs / 1_000)).padEnd(LEASE_CHARS)}\n`, 0)
    } finally {
      closeSync(file)
    }
  }

  /** How the unit ended, as its shim wrote it; undefined before. */
  readExit(): UnitExit | undefined {
    try {
      const exit = parseExit(readFileSync(this.#file('exit'), 'utf8'))
      const quotaBytes = exit?.kind === 'signalled' ? readNumber(this.#file('over-quota')) : undefined
      return quotaBytes === undefined ? exit : { kind: 'over-quota', quotaBytes }
    } catch {
      return undefined
    }
  }

  /** Says why it is about to be killed. */
  markOverQuota(quotaBytes: number): void {
    writeFileSync(this.#file('over-quota'), `${quotaBytes}\n`, PRIVATE)
  }

  /** What it has used, as its shim wrote it when it was over; nothing before. */
  readUsage(): UnitUsage {
    return parseAccount(this.#accountText())
  }

  /** What its shim had inherited of other units when it began. */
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

  /** Writes an exit record in place of a shim that could not. */
  async writeExit(exit: UnitExit): Promise<void> {
    await writeFile(this.#file('verdict'), JSON.stringify(exit), PRIVATE)
  }

  /** What `writeExit` wrote. */
  readVerdict(): UnitExit | undefined {
    try {
      return JSON.parse(readFileSync(this.#file('verdict'), 'utf8')) as UnitExit
    } catch {
      return undefined
    }
  }

  /** Where the unit's socket lies, if it has one, which the unit knows by its environment. */
  readSocketPath(): string | undefined {
    try {
      return readFileSync(this.#file('socket-path'), 'utf8')
    } catch {
      return undefined
    }
  }

  writeSocketPath(path: string): void {
    writeFileSync(this.#file('socket-path'), path, PRIVATE)
  }

  /** Where its control group is, if it has one. */
  readCgroup(): CgroupRecord | undefined {
    try {
      const record = JSON.parse(readFileSync(this.#file('cgroup'), 'utf8')) as CgroupRecord
      // Each is named as this directory is: whatever else stands there, nobody else's group is meant.
      const isOurs = Object.values(record.directories).every((directory) => basename(directory) === basename(this.path))
      return isOurs ? record : undefined
    } catch {
      return undefined
    }
  }

  async writeCgroup(record: CgroupRecord): Promise<void> {
    await writeFile(this.#file('cgroup'), JSON.stringify(record), PRIVATE)
  }

  /** How it is kept apart from the machine, if it is. */
  readConfinement(): Confinement | undefined {
    try {
      return JSON.parse(readFileSync(this.#file('confinement'), 'utf8')) as Confinement
    } catch {
      return undefined
    }
  }

  /** With a place for its view. */
  async writeConfinement(confinement: Confinement): Promise<void> {
    await mkdir(this.view, PRIVATE_DIRECTORY)
    await this.#replace('confinement', JSON.stringify(confinement))
  }

  /** Since when it is suspended, in seconds since the machine began; undefined where it is not. */
  get suspendedAtS(): number | undefined {
    return readNumber(this.#file('suspended'))
  }

  async markSuspended(atS: number): Promise<void> {
    await this.#replace('suspended', `${atS}\n`)
  }

  unmarkSuspended(): void {
    rmSync(this.#file('suspended'), { force: true })
  }

  /** Where its sandbox is copied to for a checkpoint. */
  archive(checkpoint: number): string {
    return this.#file(`${ARCHIVE_PREFIX}${checkpoint}`)
  }

  /** Removes copies that nobody will fetch any more. */
  async removeArchives(): Promise<void> {
    for (const name of await readdir(this.path)) if (name.startsWith(ARCHIVE_PREFIX)) rmSync(this.#file(name))
  }

  /** Whether it stands still only to be copied: nobody else will let it go on. */
  get isBeingPacked(): boolean {
    return existsSync(this.#file('packing'))
  }

  set isBeingPacked(isSo: boolean) {
    if (isSo) closeSync(openSync(this.#file('packing'), 'w', PRIVATE.mode))
    else rmSync(this.#file('packing'), { force: true })
  }

  /** Adds to the time that it was suspended. */
  async addPaused(pausedMs: number): Promise<void> {
    const beforeMs = readNumber(this.#file('paused')) ?? 0
    await this.#replace('paused', `${Math.round(beforeMs + pausedMs)}\n`)
  }

  /** Makes what a unit may touch another user's. Links are not followed. */
  async give({ uid, gid }: { readonly uid: number; readonly gid: number }): Promise<void> {
    // By hand: a `readdir` that is recursive follows links to directories, and a sandbox that was saved may have one to /etc.
    // As bytes: a name that is no UTF-8 would, as text, be that of another entry, which may be such a link.
    const paths: Buffer[] = [Buffer.from(this.work), Buffer.from(this.tmp)]
    for (const path of paths) {
      await lchown(path, uid, gid)
      for (const entry of await readdir(path, { withFileTypes: true, encoding: 'buffer' })) {
        const below = Buffer.concat([path, Buffer.from('/'), entry.name])
        if (entry.isDirectory()) paths.push(below)
        else await lchown(below, uid, gid)
      }
    }
    // A program may open its output again, by /dev/stdout.
    for (const name of OUTPUT_STREAMS) await chown(this.stream(name), uid, gid)
  }

  /** At once, while the daemon stands still: for what is left of a start that never came to its process. */
  remove(): void {
    this.removeSocket()
    rmSync(this.path, { recursive: true, force: true })
  }

  /** Beside the daemon, whatever its unit has left there. */
  async clearAway(remover: Remover): Promise<void> {
    this.removeSocket()
    await remover.remove(this.path)
  }

  /**
   * Removes the socket, and the directory that it may have elsewhere. The unit could have written the path itself: nothing is removed
   * but a socket and an empty directory.
   */
  removeSocket(): void {
    const path = this.readSocketPath()
    if (path === undefined) return
    if (lstatSync(path, { throwIfNoEntry: false })?.isSocket()) rmSync(path, { force: true })
    if (dirname(path) !== this.path) removeEmpty(dirname(path))
  }

  /** Whoever reads it sees what stood there before or all of this. */
  async #replace(name: string, text: string): Promise<void> {
    await writeFile(this.#file(`${name}.new`), text, PRIVATE)
    await rename(this.#file(`${name}.new`), this.#file(name))
  }

  #file(name: string): string {
    return join(this.path, name)
  }
}

/** `exited 3 .`, `timeout 143 .`, `oom 137 .` or `unleased 143 .`; the full stop shows that it is whole. Beyond 128 is a signal, but for `exited 137 . itself`. */
export function parseExit(text: string): UnitExit | undefined {
  const match = /^(exited|timeout|oom|unleased) (\d{1,3}) \.\s(itself)?/.exec(text)
  if (!match) return undefined
  if (match[1] !== 'exited') return { kind: match[1] as 'timeout' | 'oom' | 'unleased' }
  const status = Number(match[2])
  const signal = match[3] ? undefined : SIGNAL_BY_NUMBER.get(status - 128)
  return signal === undefined ? { kind: 'exited', code: status } : { kind: 'signalled', signal }
}

/** Without the statement, which is needed only until the unit begins. */
function orderText({ statement: _statement, ...order }: UnitOrder): string {
  return JSON.stringify({ bootId: BOOT_ID, order })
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
    // It is gone already, or not ours.
  }
}

const SIGNAL_BY_NUMBER: ReadonlyMap<number, string> = new Map(
  Object.entries(constants.signals).map(([name, number]) => [number, name.slice('SIG'.length)]),
)

const ARCHIVE_PREFIX = 'checkpoint-'

/** Seconds for longer than any machine is up. */
const LEASE_CHARS = 12

const PRIVATE = { mode: 0o600 } as const
const PRIVATE_DIRECTORY = { mode: 0o700 } as const

const BOOT_ID = bootId()

/** Names this run of the machine; empty where the system does not say. */
function bootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  } catch {
    return ''
  }
}
