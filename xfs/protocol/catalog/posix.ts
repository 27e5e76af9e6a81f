import { RoostError } from '../../../overlay/index.ts'

/** Failures of file operations, by the names that POSIX has for them: they are error codes of roost as they stand. */
const MEANINGS = {
  ENOENT: 'no such file or directory',
  EEXIST: 'it is there already',
  ENOTDIR: 'not a directory',
  EISDIR: 'it is a directory',
  ENOTEMPTY: 'the directory is not empty',
  EACCES: 'permission denied',
  EPERM: 'only its owner may do that',
  ELOOP: 'too many symbolic links on the way',
  ENAMETOOLONG: 'the name is too long',
  EINVAL: 'not possible',
  EDQUOT: 'the volume has no room left for it',
  EROFS: 'snapshots stay as they are',
  ESTALE: 'it has changed since',
  EAGAIN: 'somebody else has locked it',
  EBUSY: 'it is pinned',
  ENOLCK: 'it has no such lock',
} as const

export type PosixCode = keyof typeof MEANINGS

/** What went wrong, with which path. */
export function posixError(code: PosixCode, path: string, meaning: string = MEANINGS[code]): RoostError {
  return new RoostError(code, `${path === '' ? '/' : path}: ${meaning}`)
}
