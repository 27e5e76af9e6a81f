import { asRoostError } from '../../../overlay/index.ts'
import { modelOf, type Entry } from '../../protocol/index.ts'
import type { Bucket } from './bucket.ts'

interface Key {
  readonly bucket: Bucket
  readonly key: string
}

/**
 * S3 clients copy or move a directory key by key. So each directory that a copied key needs is made like the one at the
 * same height above its source, as `roost fs cp -r` would make it.
 */
export async function copyDirectories(from: Key, to: Key): Promise<void> {
  const [sources, targets] = [directoriesAbove(from.key), directoriesAbove(to.key)]
  const missing: { readonly path: string; readonly model: Entry | undefined }[] = []
  for (const [height, path] of targets.entries()) {
    if (await look(to.bucket, path)) break
    const source = sources[height]
    missing.unshift({ path, model: source === undefined ? undefined : await look(from.bucket, source) })
  }
  // The catalog makes the ordinary ones along with the key.
  const ownCount = missing.findLastIndex(({ model }) => model && (model.mode !== 0o755 || modelOf(model, ''))) + 1
  for (const { path, model } of missing.slice(0, ownCount)) {
    const like = model && modelOf(model, from.bucket.volume.name)
    await to.bucket.volume
      .execute('entry', {
        type: 'make-directory',
        place: { path },
        mode: (model?.mode ?? 0o755) | 0o700,
        isImplicit: true,
        ...(like && { like }),
      })
      .catch((thrown: unknown) => {
        // Clients copy several keys at once.
        if (asRoostError(thrown).code !== 'EEXIST') throw thrown
      })
  }
}

/** Returns the paths of the directories above a key, nearest first, without the root. */
function directoriesAbove(key: string): string[] {
  const names = key.split('/').slice(0, -1)
  return names.map((_, at) => `/${names.slice(0, names.length - at).join('/')}`)
}

async function look({ volume }: Bucket, path: string): Promise<Entry | undefined> {
  try {
    return (await volume.query('entry', { type: 'look', place: { path }, isLink: false })).entry
  } catch (thrown) {
    if (['ENOENT', 'ENOTDIR'].includes(asRoostError(thrown).code)) return undefined
    throw thrown
  }
}
