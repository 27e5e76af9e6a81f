/**
 * What an isolated unit sees: the system's programs and settings, read-only; its sandbox at the usual path; and its own
 * `/tmp`, `/proc`, `/dev` and process ids. Home directories, the daemon's data and other processes are hidden. It has
 * the host's network only on request. It cannot gain privileges, and runs as a separate user under a root daemon. In a
 * container, the image replaces the system's files.
 */

export interface IsolatedView {
  /** The sandbox, writable at the same path. */
  readonly work: string
  /** The directory mounted at `/tmp`. */
  readonly tmp: string
  /** The working directory, inside the sandbox. */
  readonly cwd: string
  /** The directory of the unit's socket, mounted read-only at the same path. */
  readonly socketDirectory: string | undefined
  /** The directory of the peer files, mounted read-only at the same path. */
  readonly peersDirectory: string | undefined
  /** The directory of the unit's software environment, mounted read-only at the same path. */
  readonly environmentDirectory?: string | undefined
  /** An empty mount point for isolators that need one to build the view. */
  readonly root: string
  /** A prefix of the node's own that runs in the view, before privileges are dropped. */
  readonly prefix?: readonly string[]
  /** Where the command's process ids begin, in millionths of their range (process-ids.ts). Default: at the start. */
  readonly pidPlace?: number
  readonly hasNetwork: boolean
  /** Gives a unit with network access a namespace of its own, which a relay connects to other machines (guard.ts). */
  readonly isRelayed?: boolean
  /** The paths that the machine's owner shares, parents first. */
  readonly shares?: readonly SharedMount[] | undefined
  /** The job's mounted volumes, which may be inside its sandbox. Only bubblewrap supports them. */
  readonly volumes?: readonly SharedMount[] | undefined
  /** The user that runs the unit and owns its sandbox. Default: the daemon's user. */
  readonly user: UnitUser | undefined
  /** The image directory to mount read-only as `/`. It is never modified. */
  readonly imageRoot: string | undefined
  /** Parts of the sandbox that a container sees, writable, at other paths (overlay.ts). */
  readonly binds?: readonly HostMount[]
  /** The files in a container for standard input, output and error. An empty path leaves the stream as it is. */
  readonly stdio?: readonly string[]
  /** The device files and drivers of the unit's GPUs, and its own files in /etc. */
  readonly hostMounts?: readonly HostMount[]
}

/** A file or directory of the host that a unit sees at `path`. Only devices are writable. */
export interface HostMount {
  readonly source: string
  readonly path: string
  readonly isDevice?: boolean
}

/** What an isolated unit gets from the host to use its GPUs. */
export interface GpuAccess {
  readonly mounts: readonly HostMount[]
  readonly env: Readonly<Record<string, string>>
  readonly groups: readonly number[]
}

/** Where isolated units find the programs and libraries of the host's GPU driver. */
export const GPU_DRIVER_PATH = '/run/gpu-driver'

export interface SharedMount {
  readonly source: string
  readonly path: string
  readonly isWritable: boolean
}

export interface Isolator {
  readonly name: 'bubblewrap' | 'unshare'
  /** The isolator to which `wrap` leaves containers, if this one cannot start them. */
  readonly forContainers?: Isolator
  /** Returns a prefix that runs a command in the view, with default signal handling. */
  wrap(view: IsolatedView): readonly string[]
}

export interface UnitUser {
  readonly uid: number
  readonly gid: number
  /** The name and groups of a fixed local account. */
  readonly name?: string
  readonly groups?: readonly number[]
}

/**
 * The unprivileged user for a root daemon: `nobody`, which is also the kernel's `overflowuid`. Undefined if the daemon
 * is not root.
 */
export const NOBODY: UnitUser | undefined = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined

/** System directories that isolated units can read, if they exist. */
export const SYSTEM_PATHS: readonly string[] = [
  '/usr',
  '/bin',
  '/sbin',
  '/lib',
  '/lib32',
  '/lib64',
  '/libx32',
  '/etc',
  '/opt',
  '/nix/store',
  '/gnu/store',
  '/run/current-system',
  // Programs look up the CPU count and topology here.
  '/sys/devices/system',
]

/** Possible targets of an `/etc/resolv.conf` link, visible to units with network access. */
export const NETWORK_PATHS: readonly string[] = ['/run/systemd/resolve', '/run/resolvconf', '/run/NetworkManager']

export function isBelow(path: string, directory: string): boolean {
  return path === directory || path.startsWith(`${directory}/`)
}
