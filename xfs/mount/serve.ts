import { addAbortListener } from 'node:events'
import { asRoostError } from '../../overlay/index.ts'
import { OFFLINE_WARNING, posixError, ROOT, type MountedVolume } from '../protocol/index.ts'
import { attach, detach, passFence, type MountOrder, type MountStatus } from './control/index.ts'
import { coveredCache, coverOperations } from './cover.ts'
import { FileSystem, type Ownership } from './file-system.ts'
import { foreignUid } from './foreign-files.ts'
import { answer, openDevice, TRANSFER_BYTES_MAX } from './fuse/index.ts'
import { isDirectory } from './namespace.ts'
import {
  DaemonLink,
  isInSnapshot,
  Session,
  type Inode,
  type LinkOptions,
  type SessionOptions,
} from './session/index.ts'

const TICK_MS = 1_000

export interface ServeOptions extends LinkOptions, SessionOptions, Pick<MountOrder, 'fence' | 'isCovered'> {
  readonly directory: string
  readonly isReadOnly: boolean
  readonly ownership: Ownership
  /** Unmounts when aborted. */
  readonly signal: AbortSignal
  onMounted(warning?: string): void
}

/** Mounts a volume and serves it until it is unmounted. This process must not use the mount itself. */
export async function serveMount(options: ServeOptions): Promise<MountStatus> {
  const { volume, path, directory, ownership, signal, fence, isCovered, log } = options
  let keepUnsaved: (() => Promise<unknown>) | undefined = undefined
  const { session, root } = await openSession({
    ...options,
    headers: async (isStale) => ({
      ...(await options.headers(isStale)),
      ...(fence && (await passFence(fence, keepUnsaved))),
    }),
  })
  signal.throwIfAborted()
  const device = await openDevice((socket) =>
    attach(directory, socket, {
      source: `${volume}:${path}`,
      isReadOnly: options.isReadOnly || isInSnapshot(root.id),
      allowsOthers: ownership.isShared || ownership.uid !== process.getuid?.(),
      readBytesMax: TRANSFER_BYTES_MAX,
    }),
  )
  const kernel = isCovered ? coveredCache(device) : device
  const fileSystem = new FileSystem(session, kernel, root, { ...ownership, foreignUid: foreignUid() })
  const operations = isCovered ? coverOperations(fileSystem.operations) : fileSystem.operations
  keepUnsaved = () => fileSystem.keepUnsaved('the job lost its lease')
  const onError = (thrown: unknown): void => log(asRoostError(thrown).message)
  const timer = setInterval(() => fileSystem.tick(), TICK_MS)
  await new Promise<void>((resolve) => {
    void device.serve((message) => answer(operations, message, onError)).then(resolve)
    addAbortListener(signal, () => void detach(directory, { isLazy: true }).catch(onError).then(resolve))
    options.onMounted(session.volume.isOffline ? OFFLINE_WARNING : undefined)
  })
  const status = await fileSystem.stop()
  clearInterval(timer)
  if (session.queue.isUsed && !status.unsaved) await session.queue.run({ type: 'unmount' }).catch(onError)
  return status
}

/** Connects to a volume and finds the directory to mount. */
export async function openSession(
  options: LinkOptions & SessionOptions,
): Promise<{ readonly session: Session; readonly root: Inode }> {
  const link = new DaemonLink(options)
  const session = new Session(
    link,
    await link.call<MountedVolume>({ type: 'describe', isFirst: true }, 'once'),
    options,
  )
  let root = await session.inode(ROOT, 'once')
  for (const name of options.path.split('/').filter(Boolean)) {
    const place = { at: root.id, path: name }
    const next = await session.lookup(place, true)
    if (!next || !isDirectory(next.stat))
      throw posixError(next ? 'ENOTDIR' : 'ENOENT', `${options.volume}:${options.path}`)
    // The name may be that of a symbolic link.
    session.cache.deleteName(place)
    root = next
  }
  return { session, root }
}
