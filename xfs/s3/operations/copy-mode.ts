import { asRoostError, BoundedMap } from '../../../overlay/index.ts'
import type { Entry } from '../../protocol/index.ts'
import type { Bucket } from './bucket.ts'

/**
 * S3 clients move an object by copying it, so a copy must not be open to members who could not read the original. The
 * directories that the two keys share protect both alike.
 */

const [USUAL_MODE, GROUP_BITS, OTHER_BITS] = [0o644, 0o070, 0o007]
const UPLOADS_COUNT_MAX = 10_000

/** The modes of the multipart uploads into which a restricted object has been copied, by volume and upload. */
const uploadModes = new BoundedMap<string, number>(UPLOADS_COUNT_MAX)

interface Place {
  readonly bucket: Bucket
  readonly key: string
}

/** Returns the mode that a new copy needs, unless the usual one will do. */
export async function modeForCopy(from: Place & { readonly entry: Entry }, to: Place): Promise<{ mode?: number }> {
  const isSameVolume = from.bucket.info.id === to.bucket.info.id
  const shared = new Set(isSameVolume ? directoriesAbove(to.key) : [])
  const passed = directoriesAbove(from.key).filter((path) => !shared.has(path))
  const directories = await Promise.all(passed.map((path) => look(from.bucket, path)))
  const guards = [...directories.map((entry) => ({ entry, right: 1 })), { entry: from.entry, right: 4 }]
  const closed = guards.filter(({ entry, right }) => entry && (entry.mode & right) === 0)
  if (closed.length === 0) return {}
  const group = isSameVolume ? await inheritedGroup(to) : undefined
  // With an ACL, the group bits are only its mask.
  const admitsGroup = closed.every(
    ({ entry, right }) =>
      group !== undefined && entry!.group === group && !entry!.members && entry!.mode & (right << 3),
  )
  return { mode: USUAL_MODE & ~OTHER_BITS & ~(admitsGroup ? 0 : GROUP_BITS) }
}

/** Remembers the mode that a copied part demands of its upload. */
export function restrictUpload({ info }: Bucket, upload: number, mode: number): void {
  const name = `${info.id} ${upload}`
  uploadModes.renew(name, mode & (uploadModes.get(name) ?? mode))
}

export function modeOfUpload({ info }: Bucket, upload: number): { mode?: number } {
  const mode = uploadModes.get(`${info.id} ${upload}`)
  return mode === undefined ? {} : { mode }
}

/** Returns the paths of the directories above a key, starting with the root. */
function directoriesAbove(key: string): string[] {
  const names = key.replace(/\/$/, '').split('/')
  return names.map((_, count) => `/${names.slice(0, count).join('/')}`)
}

async function inheritedGroup({ bucket, key }: Place): Promise<string | undefined> {
  for (const path of directoriesAbove(key).reverse()) {
    const entry = await look(bucket, path)
    if (entry) return entry.group
  }
  return undefined
}

async function look({ volume }: Bucket, path: string): Promise<Entry | undefined> {
  try {
    return (await volume.query('entry', { type: 'look', place: { path }, isLink: false })).entry
  } catch (thrown) {
    if (['ENOENT', 'ENOTDIR'].includes(asRoostError(thrown).code)) return undefined
    throw thrown
  }
}
