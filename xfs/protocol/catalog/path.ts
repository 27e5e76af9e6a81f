import { RoostError } from '../../../overlay/index.ts'
import { posixError } from './posix.ts'

/** As POSIX has them: bytes in UTF-8. */
export const NAME_BYTES_MAX = 255
export const PATH_BYTES_MAX = 4_096
/** Symbolic links that one path may lead through. */
export const LINKS_COUNT_MAX = 40
/** What the root of a volume has its snapshots under. It is not among the names there, so that nobody copies them all with the rest. */
export const SNAPSHOTS_NAME = '.snap'

/** The names on a path, `.` and `..` among them. */
export function namesOf(path: string): string[] {
  if (path.includes('\0')) throw posixError('EINVAL', JSON.stringify(path), 'a path has no zero bytes')
  if (!path.isWellFormed()) throw posixError('EINVAL', JSON.stringify(path), 'a path is UTF-8')
  if (utf8Bytes(path) > PATH_BYTES_MAX) throw posixError('ENAMETOOLONG', `${path.slice(0, 40)}...`)
  const names = path.split('/').filter((name) => name !== '')
  const long = names.find((name) => utf8Bytes(name) > NAME_BYTES_MAX)
  if (long !== undefined) throw posixError('ENAMETOOLONG', `${long.slice(0, 40)}...`)
  return names
}

/** A name that came from another machine, and is to stand behind a path of this one. */
export function safeName(name: string): string {
  if (name !== '' && name !== '.' && name !== '..' && !/[/\0]/.test(name)) return name
  throw new RoostError('MESSAGE_MALFORMED', `${JSON.stringify(name)} is no name for a file`)
}

/** Whether a path can only mean a directory. */
export function wantsDirectory(path: string): boolean {
  return path.endsWith('/')
}

/** The path of a name in a directory. Dots stay: where they lead after a link only a walk can tell. */
export function below(directory: string, name: string): string {
  return `${withoutSlash(directory).replace(/^\/$/, '')}/${name}`
}

/** Without those at its end; a root keeps its own. */
export function withoutSlash(path: string): string {
  let length = path.length
  while (length > 1 && path[length - 1] === '/') length--
  return path.slice(0, length)
}

function utf8Bytes(text: string): number {
  let bytes = 0
  for (const character of text) {
    const point = character.codePointAt(0)!
    bytes += point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x10000 ? 3 : 4
  }
  return bytes
}
