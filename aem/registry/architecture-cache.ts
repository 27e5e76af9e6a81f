import { mkdir } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { z } from 'zod'
import { StateFile } from '../../lib/common/disk/index.ts'

/** Remembers the architectures of the images that a user has submitted. It is a cache, so all errors are ignored. */

/** Beyond this many images, the oldest are forgotten. */
const IMAGES_COUNT_MAX = 500

const cacheSchema = z.object({ images: z.array(z.tuple([z.string(), z.array(z.string())])) })
type Cache = z.infer<typeof cacheSchema>

export function cachedArchitectures(digest: string): readonly string[] | undefined {
  return readImages().get(digest)
}

export async function cacheArchitectures(digest: string, architectures: string[]): Promise<void> {
  const images = [...readImages().set(digest, architectures)].slice(-IMAGES_COUNT_MAX)
  try {
    await mkdir(cacheDirectory(), { recursive: true, mode: 0o700 })
    await cacheFile().write({ images })
  } catch {
    // The next submission downloads the manifest again.
  }
}

function readImages(): Map<string, string[]> {
  try {
    return new Map(cacheFile().read()?.images)
  } catch {
    return new Map()
  }
}

function cacheFile(): StateFile<Cache> {
  const path = join(cacheDirectory(), 'images.json')
  return new StateFile({
    path,
    version: 1,
    parse: (value) => cacheSchema.parse(value),
    onDamage: { type: 'discard' },
    sync: false,
  })
}

function cacheDirectory(): string {
  const cache = process.env['XDG_CACHE_HOME']
  return join(cache?.startsWith('/') ? cache : join(homedir(), '.cache'), 'roost')
}
