import { once } from 'node:events'
import { readFile, rename, stat, writeFile } from 'node:fs/promises'
import { RoostError } from '../../overlay/index.ts'
import { findProgram, spawnApart } from './system/index.ts'

/**
 * Output is rotated in place: its beginning becomes a hole (fallocate(2)). The unit writes on to the file that it has open, no byte is lost
 * between two files, and an offset means the same for ever. A file beside it says where what is kept begins.
 */

/** Where more than so much is kept, leaves the newest half of that. False where that cannot be done on this system or disk. */
export async function rotate(file: string, bytesMax: number): Promise<boolean> {
  const { size } = await stat(file).catch(() => ({ size: 0 }))
  if (size <= bytesMax) return true
  const before = await keptFrom(file)
  if (size - before <= bytesMax) return true
  const from = size - Math.floor(bytesMax / 2)
  try {
    // First, so that no reader takes a hole for zeros that were written.
    await noteKept(file, from)
    const words = ['--punch-hole', '--offset', '0', '--length', String(from), file]
    const [status] = await once(spawnApart(findProgram('fallocate') ?? 'false', words, { stdio: 'ignore' }), 'exit')
    if (status !== 0) await noteKept(file, before)
    return status === 0
  } catch {
    return false
  }
}

/** `OUTPUT_ROTATED`, with the first offset that is kept as `data.from`, where this one is before it. */
export async function requireKept(file: string, offset: number): Promise<void> {
  const from = await keptFrom(file)
  if (offset < from)
    throw new RoostError('OUTPUT_ROTATED', `this output is kept from byte ${from} on`, { data: { from } })
}

function keptFrom(file: string): Promise<number> {
  return readFile(`${file}.from`, 'utf8').then(Number, () => 0)
}

async function noteKept(file: string, from: number): Promise<void> {
  await writeFile(`${file}.next`, String(from))
  await rename(`${file}.next`, `${file}.from`)
}
