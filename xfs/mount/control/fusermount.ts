import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'

const DEVICE = '/dev/fuse'
const HELPER = 'fusermount3'
const SET_UID = 0o4000

/** Returns why this user cannot mount on this machine, if they cannot. */
export function mountProblem(): RoostError | undefined {
  const problem = (message: string, hint: string): RoostError => new RoostError('MOUNT_FAILED', message, { hint })
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch))
    return problem('mounts need Linux on x86-64 or arm64', 'copy the files with `roost fs sync` instead')
  if (!findHelper()) return problem(`${HELPER} is not installed`, 'install the fuse3 package')
  if (!existsSync(DEVICE))
    return problem(
      `${DEVICE} does not exist`,
      `run \`sudo modprobe fuse\`, or start the container with \`--device ${DEVICE}\``,
    )
  if (!isAccessible(DEVICE, constants.R_OK | constants.W_OK))
    return problem(`this user may not open ${DEVICE}`, 'ask an administrator for access; its usual mode is 0666')
  return undefined
}

interface MountOptions {
  readonly source: string
  readonly isReadOnly: boolean
  readonly allowsOthers: boolean
  /** The kernel otherwise limits a direct read only to a number of pages, which have up to 64 KiB. */
  readonly readBytesMax: number
}

/** Mounts a FUSE file system, and sends its device through `socket`. */
export function attach(
  directory: string,
  socket: number,
  { source, isReadOnly, allowsOthers, readBytesMax }: MountOptions,
): Promise<void> {
  const options = [
    isReadOnly ? 'ro' : 'rw',
    'nosuid,nodev,noatime,default_permissions,subtype=roost',
    `max_read=${readBytesMax}`,
    `fsname=${source.replaceAll(/[\\,]/g, String.raw`\$&`)}`,
    ...(allowsOthers ? ['allow_other'] : []),
  ]
  return runHelper(['-o', options.join(), '--', directory], socket)
}

/** Unmounts. With `isLazy`, programs that still use the mount keep it alive, but nobody else sees it. */
export function detach(directory: string, { isLazy }: { readonly isLazy: boolean }): Promise<void> {
  return runHelper([isLazy ? '-uz' : '-u', '--', directory])
}

async function runHelper(args: readonly string[], socket?: number): Promise<void> {
  const child = spawn(findHelper() ?? HELPER, args, {
    argv0: HELPER,
    cwd: '/',
    stdio: ['ignore', 'ignore', 'pipe', socket ?? 'ignore'],
    env: { _FUSE_COMMFD: '3' },
  })
  let message = ''
  child.stderr?.on('data', (data: Buffer) => (message += data.toString()))
  const [status] = (await once(child, 'close')) as [number | null]
  if (status === 0) return
  if (message.includes('resource busy'))
    throw new RoostError('EBUSY', `${args.at(-1)} is in use`, {
      hint: 'leave the directory and close its files (`fuser -vm` lists their users), or use --force',
    })
  if (message.includes('mount failed: Operation not permitted'))
    throw new RoostError('MOUNT_FAILED', message.trim(), {
      hint: `${HELPER} must be setuid root, and a container needs \`--cap-add SYS_ADMIN\``,
    })
  if (message.includes('mount failed: Permission denied'))
    throw new RoostError('MOUNT_FAILED', `${args.at(-1)}: ${message.trim()}`, {
      hint:
        'AppArmor may allow mounts only below your home directory, /mnt, /media, /tmp and /run/user; ' +
        `choose a directory there, or have an administrator add this one to /etc/apparmor.d/local/${HELPER}`,
    })
  throw new RoostError('MOUNT_FAILED', message.trim() || `${HELPER} failed`)
}

function findHelper(): string | undefined {
  const directories = [...(process.env['PATH'] ?? '').split(':'), '/usr/bin', '/bin'].filter((path) =>
    path.startsWith('/'),
  )
  const found = directories
    .map((directory) => join(directory, HELPER))
    .filter((path) => existsSync(path) && isAccessible(path, constants.X_OK))
  // A copy that a user has installed comes first in PATH, but has no privileges.
  return found.find((path) => (statSync(path).mode & SET_UID) !== 0) ?? found[0]
}

function isAccessible(path: string, mode: number): boolean {
  try {
    accessSync(path, mode)
    return true
  } catch {
    return false
  }
}
