import { existsSync, readFileSync } from 'node:fs'
import { FILE_TYPE, type Stat } from '../protocol/index.ts'

/**
 * The kernel answers `access` itself, from the owner's bits if a file appears to be the user's. Editors then take another
 * member's file for writable, and replace it when writing fails. So such a file appears to belong to `nobody`.
 */

const NOBODY = 65_534
const UID_MAP = '/proc/self/uid_map'

/** Returns the account for such files, or undefined if this user namespace lacks it. They could then not be removed. */
export function foreignUid(): number | undefined {
  // A kernel without user namespaces has no map.
  if (!existsSync(UID_MAP)) return NOBODY
  const ranges = readFileSync(UID_MAP, 'utf8').trim().split('\n')
  const isMapped = ranges.some((range) => {
    const [first = 0, , count = 0] = range.trim().split(/\s+/).map(Number)
    return first <= NOBODY && NOBODY < first + count
  })
  return isMapped ? NOBODY : undefined
}

/**
 * Reports whether only a file's owner, who is another member, can write to it. The kernel will apply the group bits, so
 * they must cover the rights of others too.
 */
export function isWriteProtected({ mode, isForeign = false }: Stat): boolean {
  const isFile = (mode & FILE_TYPE.mask) === FILE_TYPE.file
  return isForeign && isFile && (mode & 0o222) === 0o200 && (mode & ~(mode >> 3) & 7) === 0
}
