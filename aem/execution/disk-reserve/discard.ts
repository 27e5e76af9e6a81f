import { mkdir } from 'node:fs/promises'
import { OUTPUT_STREAMS } from '../../protocol/index.ts'
import { rotate } from '../output-rotation.ts'
import { Remover } from '../system/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'

/** Of more output than this, only the newest half stays. */
const OUTPUT_BYTES_MAX = 4 * 1024 ** 2

/** Deletes the files of a killed unit that has filled the disk, and keeps the end of its output. It can be repeated. */
export async function discardFiles(directory: UnitDirectory): Promise<void> {
  const remover = new Remover()
  const emptied = [directory.work, directory.tmp]
  await Promise.all(emptied.map((path) => remover.remove(path)))
  for (const name of OUTPUT_STREAMS) await rotate(directory.stream(name), OUTPUT_BYTES_MAX)
  for (const path of emptied) await mkdir(path, { mode: 0o700 })
}
