/** Where jobs may not mount a volume. The job plugin enforces this, and the file plugin warns of it. */

/**
 * No mount may be in or above these. The programs that isolate a unit are loaded from its own view before they drop
 * their privileges, so a job must not be able to replace them or their settings.
 */
const SYSTEM_TREES = `/bin /dev /etc /gnu /lib /lib32 /lib64 /libx32 /nix /opt /proc /sbin /sys /usr /var/tmp /var/run
  /run/current-system /run/gpu-driver /run/opengl-driver /run/systemd /run/resolvconf /run/NetworkManager`.split(/\s+/)

/**
 * Outside a container, these are closed too, except for the parts that hold users' files. setpriv(1) looks up even a
 * numeric user id as a name, and name services keep their databases here, for example in /var/lib/sss.
 */
const STATE_TREES = /^\/(?:var|run)(?:\/|$)/
const USER_TREES = /^\/(?:var\/(?:home|mnt|scratch)|run\/(?:media|user))(?:\/|$)/

/** Returns whether a mount at this normalised path would hide or change the system's files. */
export function isSystemDirectory(directory: string, isContainer = false): boolean {
  if (!isContainer && STATE_TREES.test(directory) && !USER_TREES.test(directory)) return true
  return directory === '/' || directory === '/tmp' || SYSTEM_TREES.some((tree) => pathsOverlap(tree, directory))
}

/** Returns whether one of two normalised paths contains the other. */
export function pathsOverlap(one: string, other: string): boolean {
  return `${one}/`.startsWith(`${other}/`) || `${other}/`.startsWith(`${one}/`)
}
