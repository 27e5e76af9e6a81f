import { RoostError } from '../../../overlay/index.ts'

/** The default message for each POSIX error. The names are also roost error codes. */
const MEANINGS = {
  ENOENT: 'no such file or directory',
  EEXIST: 'file exists',
  ENOTDIR: 'not a directory',
  EISDIR: 'is a directory',
  ENOTEMPTY: 'directory not empty',
  EACCES: 'permission denied',
  EPERM: 'only the owner can do this',
  ELOOP: 'too many levels of symbolic links',
  ENAMETOOLONG: 'file name too long',
  EINVAL: 'invalid argument',
  EDQUOT: 'volume quota exceeded',
  EROFS: 'snapshots are read-only',
  ESTALE: 'the file has changed',
  EAGAIN: 'the file is locked by another client',
  EBUSY: 'the file is pinned',
  ENOLCK: 'no such lock',
} as const

export type PosixCode = keyof typeof MEANINGS

/** Builds an error with a POSIX code and a message that starts with the path. */
export function posixError(code: PosixCode, path: string, meaning: string = MEANINGS[code]): RoostError {
  return new RoostError(code, `${path === '' ? '/' : path}: ${meaning}`)
}

export function staleIsReadOnly(): RoostError {
  return new RoostError('EROFS', 'a stale request can only read files', { hint: 'send it again without `stale`' })
}
