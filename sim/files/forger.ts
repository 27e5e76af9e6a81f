import { CAPABILITY_MS, CLOCKS_APART_MS, signCapability, type Capability } from '../../xfs/protocol/index.ts'
import { digestOf } from './object-disk.ts'
import type { FileDaemon } from './file-machine.ts'
import type { FilesGrid } from './files-grid.ts'

const OVER = 'that is over'
/** It is a good one from who keeps the catalog. */
const OWN = 'that its holder has signed'

/**
 * Puts an object at a store with what gives no right to that: the word that another node was given, one that was for reading, one that was changed, one
 * that is over, and the thief's own word. Gives the first that was taken, in words.
 */
export async function forge(
  { thief, other, store }: Readonly<Record<'thief' | 'other' | 'store', FileDaemon>>,
  grid: Pick<FilesGrid, 'hasKept'>,
): Promise<string | undefined> {
  const { id } = await thief.volume.known()
  const [foreign, reading] = await Promise.all([other.volume.capability('write'), thief.volume.capability('read')])
  const { self, crypto } = other.surroundings
  const overMs = Math.floor(store.surroundings.wallMs) - CLOCKS_APART_MS - 1_000
  const grant = { volume: id, right: 'write', holder: thief.self, untilMs: overMs } as const
  const tried: Readonly<Record<string, Capability>> = {
    'of another node': foreign,
    'for reading': reading,
    'that was changed': { ...foreign, holder: thief.self },
    [OVER]: signCapability(grant, { self, crypto }),
    [OWN]: signCapability({ ...grant, untilMs: overMs + CAPABILITY_MS }, thief.surroundings),
  }
  const bytes = Uint8Array.of(1)
  for (const [what, capability] of Object.entries(tried))
    try {
      await thief.objects.put(store.self, { volume: id, hash: digestOf(bytes) }, bytes, { capability })
      if (what === OWN && grid.hasKept(thief.self)) continue
      // Its clock may have been set back meanwhile.
      if (what !== OVER || store.surroundings.wallMs > overMs + CLOCKS_APART_MS)
        return `${store.self} took an object by a capability ${what}`
    } catch {
      // Refused; or it was not reached.
    }
  return undefined
}
