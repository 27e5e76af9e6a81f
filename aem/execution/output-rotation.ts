import { once } from 'node:events'
import { readFile, stat } from 'node:fs/promises'
import { writeFileAtomic } from '../../lib/common/disk/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { findProgram, spawnClean } from './system/index.ts'

/**
 * The output of a service, or of a unit that was killed for filling the disk, is rotated in place by punching a hole at
 * its start (fallocate(2)). The unit keeps writing to the same file, no bytes are lost in a switch, and offsets stay
 * valid. A sidecar file records the first retained offset.
 */

/**
 * If more than `bytesMax` is retained, keeps only the newest `bytesMax / 2`. Returns false if the system cannot punch
 * holes.
 */
export async function rotate(file: string, bytesMax: number): Promise<boolean> {
  const { size } = await stat(file).catch(() => ({ size: 0 }))
  if (size <= bytesMax) return true
  const before = await keptFrom(file)
  if (size - before <= bytesMax) return true
  const from = size - Math.floor(bytesMax / 2)
  try {
    // Record the offset first, so that no reader mistakes the hole for written zeros.
    await noteKept(file, from)
    const words = ['--punch-hole', '--offset', '0', '--length', String(from), file]
    const [status] = await once(spawnClean(findProgram('fallocate') ?? 'false', words, { stdio: 'ignore' }), 'exit')
    if (status !== 0) await noteKept(file, before)
    return status === 0
  } catch {
    return false
  }
}

/** Throws `OUTPUT_ROTATED` if `offset` was rotated away. `data.from` is the first retained offset. */
export async function requireKept(file: string, offset: number): Promise<void> {
  const from = await keptFrom(file)
  if (offset < from)
    throw new RoostError('OUTPUT_ROTATED', `output before byte ${from} was discarded by rotation`, { data: { from } })
}

/** Returns the first offset that has not been rotated away. */
export function keptFrom(file: string): Promise<number> {
  return readFile(`${file}.from`, 'utf8').then(Number, () => 0)
}

async function noteKept(file: string, from: number): Promise<void> {
  await writeFileAtomic(`${file}.from`, String(from), { mode: 0o644, sync: false })
}
