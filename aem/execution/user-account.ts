import { chmodSync, lstatSync, readFileSync, writeFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import type { HostMount, Isolator } from './isolation/index.ts'
import type { Confinement, UnitDirectory } from './unit-directory.ts'

/**
 * Gives an isolated unit's user a name. Its id may be from the daemon's pool, unknown to its image, or from a directory
 * service such as LDAP, which isolation hides. So the unit sees copies of /etc/passwd and /etc/group with its own entry.
 */

const DEFAULT_NAME = 'roost'
/** A larger file is not copied for each unit, which then sees only its own entry. */
const FILE_BYTES_MAX = 4 * 1024 ** 2

let daemonUserName: string | undefined

/** Returns the name of the user that a unit runs as. */
export function userNameOf({ user, memberName = '' }: Partial<Confinement> = {}): string {
  if (!user) return (daemonUserName ??= findDaemonUserName())
  const isUsable = /^[a-z_][\w.-]{0,31}$/i.test(memberName) && memberName !== 'root'
  return user.name ?? (isUsable ? memberName : DEFAULT_NAME)
}

function findDaemonUserName(): string {
  try {
    return userInfo().username
  } catch {
    return process.env['USER'] || DEFAULT_NAME
  }
}

/** Writes a unit's passwd and group files, and returns the mounts that put them into its view. */
export function writeAccountFiles(
  directory: UnitDirectory,
  confinement: Confinement,
  { isolator, home }: { readonly isolator: Isolator; readonly home: string },
): HostMount[] {
  const { user, image } = confinement
  const { uid, gid } = user ?? daemonIdsInside((image && isolator.forContainers) ?? isolator)
  const name = userNameOf(confinement)
  const etc = `${image?.root ?? ''}/etc`
  // An image's links must not be followed, because they would lead to the host's files.
  if (lstatSync(etc, { throwIfNoEntry: false })?.isDirectory() === false) return []

  const addEntry = (file: string, id: number, fields: string, keepsListed: boolean): HostMount[] => {
    const stats = lstatSync(join(etc, file), { throwIfNoEntry: false })
    if (!image && !stats?.isFile()) return []
    const lines =
      stats?.isFile() && stats.size <= FILE_BYTES_MAX ? readFileSync(join(etc, file), 'utf8').split('\n') : []
    if (keepsListed && lines.some((line) => line.split(':')[2] === String(id))) return []
    const others = lines.filter((line) => line !== '' && !line.startsWith(`${name}:`))
    const source = join(directory.path, `etc-${file}`)
    writeFileSync(source, [`${name}:x:${id}:${fields}`, ...others, ''].join('\n'))
    chmodSync(source, 0o644)
    return [{ source, path: `/etc/${file}` }]
  }
  // A member's local account keeps its real home, which the machine's owner may have shared.
  const isLocalAccount = user?.name !== undefined && !image
  return [
    ...addEntry('passwd', uid, `${gid}::${/[:\n]/.test(home) ? '/tmp' : home}:/bin/sh`, isLocalAccount),
    ...addEntry('group', gid, '', true),
  ]
}

function daemonIdsInside({ name }: Isolator): { readonly uid: number; readonly gid: number } {
  // unshare(1) maps the daemon's user to root.
  return name === 'unshare' ? { uid: 0, gid: 0 } : { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 }
}
