import { RoostError } from '../../../overlay/index.ts'
import { posixError } from './posix.ts'

/** The POSIX limits for names and paths, in UTF-8 bytes. */
export const NAME_BYTES_MAX = 255
export const PATH_BYTES_MAX = 4_096
/** The maximum number of symbolic links followed while resolving one path. */
export const LINKS_COUNT_MAX = 40
/**
 * The directory in a volume's root that holds its snapshots. Listings omit it, so recursive copies do not include it.
 */
export const SNAPSHOTS_NAME = '.snap'

/** Validates a path and splits it into components, keeping `.` and `..`. */
export function namesOf(path: string): string[] {
  if (path.includes('\0')) throw posixError('EINVAL', JSON.stringify(path), 'a path cannot contain NUL bytes')
  if (!path.isWellFormed()) throw posixError('EINVAL', JSON.stringify(path), 'a path must be valid UTF-8')
  if (utf8Bytes(path) > PATH_BYTES_MAX) throw posixError('ENAMETOOLONG', `${path.slice(0, 40)}...`)
  const names = path.split('/').filter((name) => name !== '')
  const long = names.find((name) => utf8Bytes(name) > NAME_BYTES_MAX)
  if (long !== undefined) throw posixError('ENAMETOOLONG', `${long.slice(0, 40)}...`)
  return names
}

/** Returns a name received from another machine if it is safe to append to a local path, and throws otherwise. */
export function safeName(name: string): string {
  if (name !== '' && name !== '.' && name !== '..' && !/[/\0]/.test(name)) return name
  throw new RoostError('MESSAGE_MALFORMED', `invalid file name ${JSON.stringify(name)}`)
}

export function isInSnapshot(path: string): boolean {
  return path.split('/').find((name) => name !== '' && name !== '.') === SNAPSHOTS_NAME
}

/** Reports whether a path can only refer to a directory. */
export function wantsDirectory(path: string): boolean {
  return path.endsWith('/')
}

/** Appends a name to a directory path. Does not normalise `.` and `..`, whose meaning depends on symbolic links. */
export function below(directory: string, name: string): string {
  return `${withoutSlash(directory).replace(/^\/$/, '')}/${name}`
}

/** Removes trailing slashes, except from the root. */
export function withoutSlash(path: string): string {
  let length = path.length
  while (length > 1 && path[length - 1] === '/') length--
  return path.slice(0, length)
}

export function utf8Bytes(text: string): number {
  let bytes = 0
  for (const character of text) {
    const point = character.codePointAt(0)!
    bytes += point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x10000 ? 3 : 4
  }
  return bytes
}
