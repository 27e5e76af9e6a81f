import { closeSync, constants, write, writevSync } from 'node:fs'
import { constants as os } from 'node:os'
import { RoostError, Semaphore } from '../../../overlay/index.ts'
import { invalidation } from './replies.ts'
import { TRANSFER_BYTES_MAX } from './requests.ts'

/** The kernel's caches of a mounted file system. */
export interface KernelCache {
  forgetAttributes(node: number): void
  forgetContents(node: number): Promise<void>
}

/** An open /dev/fuse that is attached to a mount. */
export interface Device extends KernelCache {
  /** Answers requests until the file system is unmounted. */
  serve(answer: (message: Buffer) => Promise<readonly Uint8Array[] | undefined>): Promise<void>
}

const [AF_UNIX, SOCK_STREAM, SOCK_CLOEXEC] = [1, 1, 0o2000000]
const [MSG_DONTWAIT, MSG_CMSG_CLOEXEC, F_SETFL] = [0x40, 0x4000_0000, 4]
/** Each invalidation holds a thread of the pool, and the writes that it waits for may need another. */
const INVALIDATIONS_COUNT_MAX = 2

/**
 * Obtains the device from `mount`, which must pass the socket to fusermount3. Node.js can neither receive a descriptor
 * nor poll one, so this calls the C library through koffi.
 */
export async function openDevice(mount: (socket: number) => Promise<void>): Promise<Device> {
  const { default: koffi } = await import('koffi').catch((cause: unknown) => {
    throw new RoostError('MOUNT_FAILED', 'cannot load the koffi package, which mounts need', {
      cause,
      hint: 'install roost again, with its optional dependencies',
    })
  })
  const libc = koffi.load(null)
  const read = libc.func('long read(int, void *, size_t)')
  const sockets = new Int32Array(2)
  if (libc.func('int socketpair(int, int, int, void *)')(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets) !== 0)
    throw new RoostError('MOUNT_FAILED', `cannot create a socket (errno ${koffi.errno()})`)
  const [ours = -1, theirs = -1] = sockets
  await mount(theirs)

  // One buffer holds a 64-bit msghdr, its iovec, the control message and one byte of data.
  const [vectorAt, controlAt, dataAt] = [56n, 72n, 96n]
  const message = new BigUint64Array(16)
  const base = BigInt(koffi.address(message))
  message.set([0n, 0n, base + vectorAt, 1n, base + controlAt, dataAt - controlAt, 0n, base + dataAt, 1n])
  libc.func('long recvmsg(int, void *, int)')(ours, message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC)
  for (const socket of sockets) closeSync(socket)
  const fd = new DataView(message.buffer).getInt32(Number(controlAt) + 16, true)
  if (fd <= 0) throw new RoostError('MOUNT_FAILED', 'fusermount3 did not return the FUSE device')
  libc.func('int fcntl(int, int, ...)')(fd, F_SETFL, 'int', constants.O_NONBLOCK)

  const send = (parts: readonly Uint8Array[] | undefined): void => {
    try {
      if (parts) writevSync(fd, parts)
    } catch {
      // The caller was killed, the inode is not cached, or the file system is gone.
    }
  }
  const invalidating = new Semaphore(INVALIDATIONS_COUNT_MAX)
  return {
    forgetAttributes: (node) => send([invalidation(node, false)]),
    // The kernel waits for reads and writes of these pages, so this thread must stay free to answer them.
    forgetContents: (node) =>
      invalidating.run(() => new Promise<void>((resolve) => write(fd, invalidation(node, true), () => resolve()))),
    serve: (answer) =>
      new Promise((resolve) => {
        const buffer = Buffer.allocUnsafeSlow(TRANSFER_BYTES_MAX + 4_096)
        const receive = (): void => {
          const length = Number(read(fd, buffer, buffer.length))
          if (length > 0) return void answer(buffer.subarray(0, length)).then(send)
          if ([os.errno.EAGAIN, os.errno.EINTR, os.errno.ENOENT].includes(koffi.errno())) return
          poll.stop()
          resolve()
        }
        // Promises that settle in koffi's callback would not run until some other event.
        const poll = koffi.node.poll(fd, { readable: true }, () => void setImmediate(receive))
      }),
  }
}
