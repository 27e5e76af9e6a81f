import { constants } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { asRoostError } from '../../overlay/index.ts'
import { FILE_TYPE, type Metadata } from '../protocol/index.ts'
import { STATUS_NAME, type MountStatus } from './control/index.ts'
import { extendedAttributes } from './extended-attributes.ts'
import { Descriptions, DirectoryLocks, FileTable, LockTable, type OpenFile } from './files/index.ts'
import { isWriteProtected } from './foreign-files.ts'
import {
  attributesReply,
  entryReply,
  errnoOf,
  FuseError,
  initReply,
  lockReply,
  openReply,
  sizeReply,
  statfsReply,
  type Attributes,
  type BodyOf,
  type Header,
  type KernelCache,
  type Operations,
} from './fuse/index.ts'
import type { RecoveredFile } from './journal/index.ts'
import { Listings } from './listings.ts'
import { isDirectory, Namespace, type NewInode } from './namespace.ts'
import { ReachedInodes } from './reached-inodes.ts'
import { keepingRootClosed } from './root-mode.ts'
import { Removers } from './removers.ts'
import { hasSeveralNames, writable, type Caller, type Inode, type Name, type Session } from './session/index.ts'

export const ROOT_NODE = 1
const STATUS_NODE = Number.MAX_SAFE_INTEGER
const [SET_UID, SET_GID, GROUP_EXECUTE] = [0o4000, 0o2000, 0o010]
const RENAME_NOREPLACE = 1
/** The protocol version of Linux 6.6. */
const COHERENT_DIRECT_WRITES_MINOR = 39
/** How long a stopping mount tries to save before it makes local copies, because it may soon be killed. */
const STOP_MS = 2_000

export interface Ownership {
  /** The account that appears to own the files. */
  readonly uid: number
  readonly gid: number
  /** Record and show the accounts of other local users, instead of ignoring `chown`. */
  readonly isShared: boolean
  /** The account that appears to own the files that only another member can write to. */
  readonly foreignUid?: number | undefined
}

/** Implements the kernel's requests for one directory of a volume. */
export class FileSystem {
  readonly operations: Operations
  readonly #session: Session
  readonly #kernel: KernelCache
  readonly #root: Inode
  readonly #ownership: Ownership
  readonly #files: FileTable
  readonly #locks: LockTable
  readonly #directoryLocks: DirectoryLocks
  /** The requests that a signal can end while they wait for a lock. */
  readonly #interrupts = new Map<bigint, AbortController>()
  readonly #descriptions: Descriptions
  readonly #namespace: Namespace
  readonly #listings: Listings
  readonly #reached: ReachedInodes
  readonly #removers = new Removers()
  #copies: Promise<(readonly [OpenFile, RecoveredFile | undefined])[]> | undefined

  constructor(session: Session, kernel: KernelCache, root: Inode, ownership: Ownership) {
    this.#session = session
    this.#kernel = kernel
    this.#root = root
    this.#ownership = ownership
    this.#files = new FileTable(session, kernel)
    this.#locks = new LockTable(session, this.#files)
    this.#directoryLocks = new DirectoryLocks(session, this.#files, this.#locks)
    this.#descriptions = new Descriptions(session, kernel, this.#files, this.#locks)
    this.#namespace = new Namespace(session, this.#files)
    this.#listings = new Listings(session, (inode) => this.#attributesOf(inode))
    this.#reached = new ReachedInodes(session, this.#files, this.#listings)
    session.cache.pin(root)
    this.operations = {
      ...this.#inodeOperations(),
      ...this.#directoryOperations(),
      ...this.#fileOperations(),
      ...this.#lockOperations(),
      ...extendedAttributes(
        session,
        (node) => this.#idOf(node),
        ({ node, pid }) => this.#reached.checkChange(this.#idOf(node), pid),
      ),
    }
  }

  /** Saves old writes and renews leases. Call it about once a second. */
  tick(): void {
    this.#files.tick()
    this.#descriptions.tick()
    this.#locks.tick()
    this.#directoryLocks.tick()
    this.#session.space.tick()
    this.#session.tick()
    void this.#session.recovery.flush()
  }

  /** Saves everything that can be saved, and reports the rest. */
  async sync(): Promise<MountStatus> {
    const { recovery } = this.#session
    const delay = await this.#files.saveAll().catch((thrown: unknown) => asRoostError(thrown).message)
    await recovery.flush()
    const unsaved = recovery.problem ?? delay
    const { lostCount, lastLoss } = this.#session.writeBehind
    return {
      pid: process.pid,
      lostCount,
      lastLoss: lastLoss.slice(-300),
      ...(unsaved ? { unsaved: unsaved.slice(0, 300) } : {}),
    }
  }

  /** Saves what it can before the process exits, and keeps the rest in recovered files. */
  async stop(): Promise<MountStatus> {
    const { delegation, readLease, recovery, writeBehind } = this.#session
    readLease.stop()
    // After a lazy unmount, programs can still write, and their mappings can have dirty pages.
    delegation.stop()
    const written = this.#files.all.filter(({ writersCount }) => writersCount > 0)
    await briefly(Promise.all(written.map(({ node }) => this.#kernel.forgetContents(node))))
    recovery.close()
    const syncing = this.sync()
    await briefly(syncing)
    const reason = 'the mount was stopped before the grid had confirmed them'
    const copies = await this.keepUnsaved(reason)
    const status = await syncing
    for (const [file, copy] of copies) {
      if (!file.isSettled) writeBehind.lose(file.path, new FuseError('EIO', status.unsaved ?? reason), true, copy?.path)
      else if (!recovery.problem) await copy?.remove()
    }
    if (!status.unsaved) await briefly(this.#locks.releaseAll())
    if (writeBehind.isEmpty) await writeBehind.close()
    return { ...status, lostCount: writeBehind.lostCount, lastLoss: writeBehind.lastLoss }
  }

  /** Refuses further writes, and copies the unsaved ones to recovered files. */
  keepUnsaved(reason: string): Promise<(readonly [OpenFile, RecoveredFile | undefined])[]> {
    this.#session.recovery.close()
    const unsaved = this.#files.all.filter((file) => !file.isSettled && file.stat.linksCount > 0)
    this.#copies ??= Promise.all(
      unsaved.map(async (file) => [file, await file.copyUnsaved(new FuseError('EIO', reason))] as const),
    )
    return this.#copies
  }

  #inodeOperations(): Pick<Operations, 'init' | 'statfs' | 'lookup' | 'getattr' | 'setattr' | 'readlink'> {
    const session = this.#session
    const status = (): Attributes => ({
      ...this.#attributesOf(this.#root),
      node: STATUS_NODE,
      number: STATUS_NODE,
      mode: FILE_TYPE.link | 0o777,
    })
    return {
      init: (body) => {
        this.#descriptions.hasCoherentDirectWrites = body.minor >= COHERENT_DIRECT_WRITES_MINOR
        return initReply(body)
      },
      statfs: async () => {
        const volume = await session.describe()
        return statfsReply({ ...volume, freeBytes: volume.availableBytes })
      },
      lookup: ({ name }, header) => {
        if (header.node === ROOT_NODE && name === STATUS_NAME) return entryReply(status())
        return this.#admit(header, (caller) => this.#lookup({ at: this.#idOf(header.node), path: name }, caller))
      },
      getattr: async (_, { node, pid }) => {
        if (node === STATUS_NODE) return attributesReply(status())
        if (!this.#files.replacedAt(node)) await this.#reached.checkStat(this.#idOf(node), pid)
        // An outage must not prevent unmounting, or listing the directory that contains the mount.
        const inode = await (node === ROOT_NODE
          ? session.inode(this.#root.id, 'brief').catch(() => this.#root)
          : (this.#files.replacedAt(node)?.inode ?? session.inode(this.#idOf(node))))
        return attributesReply(this.#attributesOf(inode, this.#files.replacedAt(node)))
      },
      setattr: async ({ sizeBytes, isThroughHandle, dropsPrivileges, metadata }, header) => {
        const { node, pid } = header
        if (sizeBytes === undefined && Object.keys(metadata).length > 0)
          await this.#reached.checkChange(this.#idOf(node), pid)
        const inode = await session.inode(this.#idOf(node))
        this.#files.requireCurrent(node)
        if (sizeBytes !== undefined && isThroughHandle) await this.#namespace.truncate(inode, sizeBytes)
        else if (sizeBytes !== undefined)
          await this.#finishWalk(header, (checkPath) => this.#namespace.truncate(inode, sizeBytes, checkPath))
        if (dropsPrivileges) await this.#dropPrivileges(inode)
        const { uid: _uid, gid: _gid, ...unowned } = metadata
        const wanted: Metadata = this.#ownership.isShared ? metadata : unowned
        if (Object.keys(wanted).length > 0)
          await this.#namespace.setMetadata(inode, keepingRootClosed(session, inode, wanted))
        return attributesReply(this.#attributesOf(inode, this.#files.replacedAt(node)))
      },
      readlink: async (_, { node, pid }) => {
        if (node === STATUS_NODE) return Buffer.from(JSON.stringify(await this.sync()))
        await session.paths.follow(node, { thread: pid, startMs: performance.now() })
        const inode = await session.inode(node)
        inode.target ??= (await session.view(node, { type: 'details' })).target
        if (inode.target === undefined) throw new FuseError('EINVAL')
        return Buffer.from(inode.target)
      },
    }
  }

  #directoryOperations() {
    const namespace = this.#namespace
    const listings = this.#listings
    const make = async (header: Header, name: string, made: NewInode): Promise<Uint8Array> =>
      entryReply(this.#attributesOf(await this.#create(header, name, made)))
    const rename = async ({ name, toNode, toName, flags }: BodyOf<'rename2'>, header: Header): Promise<void> => {
      if (flags & ~RENAME_NOREPLACE) throw new FuseError('EINVAL')
      const [from, to] = [this.#nameIn(header.node, name), this.#nameIn(toNode, toName)]
      await this.#admit(header, (caller) => namespace.checkPaths(caller, from, to))
      for (const place of [from, to]) this.#removers.forget(place)
      return namespace.rename(from, to, flags === RENAME_NOREPLACE)
    }
    const remove = async (header: Header, name: string, isRmdir: boolean): Promise<void> => {
      const place = this.#nameIn(header.node, name)
      await this.#admit(header, (caller) => namespace.checkPaths(caller, place))
      return namespace.remove(place, isRmdir, this.#removers.identify(place, header.pid, isRmdir))
    }
    const list = (body: BodyOf<'readdir'>, { node }: Header, isPlus: boolean): Promise<Uint8Array> => {
      this.#removers.noteListed(this.#idOf(node))
      this.#directoryLocks.listed(body.handle)
      return listings.read(body, isPlus)
    }
    return {
      mkdir: ({ name, mode }, header) => make(header, name, { mode: FILE_TYPE.directory | mode }),
      mknod: ({ name, mode, device }, header) => make(header, name, { mode, ...(device > 0 && { device }) }),
      symlink: ({ name, target }, header) => make(header, name, { mode: FILE_TYPE.link | 0o777, target }),
      link: async ({ fromNode, name }, { node, pid }) => {
        const [id, to] = [this.#idOf(fromNode), this.#nameIn(node, name)]
        await this.#reached.checkChange(id, pid, { target: name })
        return entryReply(this.#attributesOf(await namespace.link(id, to)))
      },
      unlink: ({ name }, header) => remove(header, name, false),
      rmdir: ({ name }, header) => remove(header, name, true),
      rename,
      rename2: rename,
      opendir: (_, header) =>
        this.#finishWalk(header, async (checkPath) => {
          const id = this.#idOf(header.node)
          const [handle, inode] = [await listings.open(id, checkPath), this.#session.cache.get(id)]
          if (inode) this.#directoryLocks.opened(handle, inode, header.pid)
          return openReply(handle)
        }),
      readdir: (body, header) => list(body, header, false),
      readdirplus: (body, header) => list(body, header, true),
      releasedir: ({ handle }) => {
        listings.close(handle)
        this.#directoryLocks.closed(handle)
      },
      fsyncdir: async () => {
        await this.#session.writeBehind.drain()
        this.#session.writeBehind.report()
      },
    } satisfies Partial<Operations>
  }

  #fileOperations() {
    const descriptions = this.#descriptions
    return {
      create: async ({ name, mode, flags }, header) => {
        const inode = await this.#create(header, name, { mode: FILE_TYPE.file | mode }, true).catch(
          (thrown: unknown) => {
            // Another client has just created it. `ESTALE` makes the kernel look again, check permissions and open it.
            throw errnoOf(thrown) === 'EEXIST' && !(flags & constants.O_EXCL) ? new FuseError('ESTALE') : thrown
          },
        )
        const opened = await descriptions.openNew(inode, flags)
        return [entryReply(this.#attributesOf(inode)), opened]
      },
      open: ({ flags, dropsPrivileges }, header) =>
        this.#finishWalk(header, async (checkPath, interrupt) => {
          const id = this.#idOf(header.node)
          if (dropsPrivileges)
            await this.#dropPrivileges(this.#session.cache.get(id) ?? (await this.#session.inode(id)))
          return descriptions.open(header.node, flags, checkPath, interrupt)
        }),
      read: (body) => descriptions.read(body),
      write: async (body, { pid }) => {
        const reply = sizeReply(body.bytes.length)
        if (body.dropsPrivileges) await this.#dropPrivileges(descriptions.fileOf(body.handle).inode)
        const file = descriptions.fileOf(body.handle)
        if (file.dirtySinceMs === undefined || !file.isUnderDirectoryLock)
          file.isUnderDirectoryLock =
            file.mappableCount > 0 && !body.isFromMapping && this.#directoryLocks.isHeldBy(pid)
        await descriptions.write(body, pid)
        return reply
      },
      fallocate: async ({ handle, offset, length, mode }) => {
        if (mode !== 0) throw new FuseError('ENOTSUP')
        const file = descriptions.fileOf(handle)
        if (offset + length <= file.stat.sizeBytes) return
        await file.extend(offset + length)
        // Saving charges the space to the quota.
        if (this.#session.consistency !== 'sealed') await this.#files.save(file)
      },
      flush: (body, { pid }) => descriptions.flush(body, pid),
      fsync: ({ handle }) => descriptions.sync(handle),
      release: ({ handle }) => descriptions.release(handle),
    } satisfies Partial<Operations>
  }

  #lockOperations(): Pick<Operations, 'getlk' | 'setlk' | 'setlkw' | 'interrupt'> {
    return {
      getlk: async (body) => lockReply(await this.#locks.findConflict(this.#descriptions.fileOf(body.handle), body)),
      setlk: (body, { pid }) => this.#locks.set(this.#descriptions.fileOf(body.handle), body, { thread: pid }),
      setlkw: (body, header) =>
        this.#interruptible(header, (interrupt) =>
          this.#locks.set(this.#descriptions.fileOf(body.handle), body, { thread: header.pid, waiting: interrupt() }),
        ),
      // Programs do not expect `EINTR` from other waits, and those end within the timeout.
      interrupt: ({ unique }) => this.#interrupts.get(unique)?.abort(),
    }
  }

  /** The signal is made on demand, because few requests ever wait. */
  async #interruptible<Result>(
    { unique }: Header,
    work: (interrupt: () => AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    const controller = new AbortController()
    this.#interrupts.set(unique, controller)
    try {
      return await work(() => controller.signal)
    } finally {
      this.#interrupts.delete(unique)
    }
  }

  /** Runs a request about a path, once its caller's locks on directories hold across the grid. */
  #admit<Result>(
    header: Header,
    work: (caller: Caller, interrupt: () => AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    const caller = { thread: header.pid, startMs: performance.now() }
    return this.#interruptible(header, async (interrupt) => {
      await this.#directoryLocks.admit(header.pid, interrupt)
      this.#session.paths.noteDelay(this.#idOf(header.node), caller)
      return work(caller, interrupt)
    })
  }

  #finishWalk<Result>(
    header: Header,
    work: (checkPath: () => void, interrupt: () => AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    return this.#admit(header, (caller, interrupt) =>
      this.#session.paths.finish(this.#idOf(header.node), caller, (checkPath) => work(checkPath, interrupt)),
    )
  }

  async #lookup(name: Name, caller: Caller): Promise<Uint8Array> {
    const inode = await this.#namespace.lookup(name, caller)
    return entryReply(inode && this.#attributesOf(inode))
  }

  async #create(
    { node, pid, uid, gid: callerGid }: Header,
    name: string,
    made: NewInode,
    isOpened = false,
  ): Promise<Inode> {
    const place = this.#nameIn(node, name)
    const own = this.#ownership
    const { stat: parent } = await this.#session.inode(place.at)
    const gid = parent.mode & SET_GID ? (parent.gid ?? own.gid) : callerGid
    const owned = {
      ...made,
      ...(isDirectory(made) && { mode: made.mode | (parent.mode & SET_GID) }),
      ...(own.isShared && uid !== own.uid && { uid }),
      ...(own.isShared && gid !== own.gid && { gid }),
    }
    const inode = await this.#namespace.create(place, owned, isOpened)
    this.#removers.noteCreated(place, pid)
    return inode
  }

  /** Clears the set-user-id and set-group-id bits, as a write or a change of owner must. */
  async #dropPrivileges(inode: Inode): Promise<void> {
    const { mode, isForeign } = this.#files.statOf(inode)
    const bits = mode & (mode & GROUP_EXECUTE ? SET_UID | SET_GID : SET_UID)
    if (bits === 0 || isForeign) return
    await this.#namespace.setMetadata(inode, { mode: mode & 0o7777 & ~bits })
    this.#kernel.forgetAttributes(this.#files.nodeOf(inode.id))
  }

  #attributesOf(inode: Inode, replaced?: OpenFile): Attributes {
    const { node, number } = replaced ?? this.#files.identityOf(inode.id)
    const stat = replaced?.stat ?? this.#files.statOf(inode)
    const { mode, linksCount, sizeBytes, modifiedMs, changedMs, accessedMs = modifiedMs, device = 0 } = stat
    const own = this.#ownership
    const shownUid = isWriteProtected(stat) ? (own.foreignUid ?? own.uid) : own.uid
    const { uid = shownUid, gid = own.gid } = own.isShared ? stat : {}
    const validMs = this.#session.validMs(inode)
    const isNameUncached = (mode & FILE_TYPE.mask) === FILE_TYPE.link || hasSeveralNames(stat)
    return {
      node,
      number,
      mode,
      linksCount,
      sizeBytes,
      accessedMs,
      modifiedMs,
      changedMs,
      uid,
      gid,
      device,
      validMs,
      isNameUncached,
    }
  }

  #idOf(node: number): number {
    return node === ROOT_NODE ? this.#root.id : this.#files.idOf(node)
  }

  #nameIn(node: number, name: string): Name {
    return writable(this.#idOf(node), name)
  }
}

function briefly(work: Promise<unknown>): Promise<unknown> {
  return Promise.race([work, sleep(STOP_MS, undefined, { ref: false })])
}
