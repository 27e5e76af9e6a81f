import { existsSync } from 'node:fs'
import { cp, mkdir } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { RoostError } from '../../overlay/index.ts'

/** Copies the example project into a new directory. Throws `CONFLICT` if the directory exists. */
export async function copyExample(directory: string): Promise<void> {
  // `examples/` is one level above the bundle and two above this source file.
  const source = ['../examples/regression', '../../examples/regression']
    .map((path) => fileURLToPath(new URL(path, import.meta.url)))
    .find((path) => existsSync(path))
  if (!source) throw new RoostError('FILE_UNREADABLE', 'examples/regression is missing from this installation')
  if (existsSync(directory))
    throw new RoostError('CONFLICT', `${directory} already exists`, {
      hint: 'name a new directory: `roost dev example DIRECTORY`',
    })
  try {
    await mkdir(directory, { recursive: true })
    await cp(source, directory, { recursive: true })
  } catch (cause) {
    throw new RoostError('USAGE', `cannot create ${directory}: ${(cause as NodeJS.ErrnoException).code}`, {
      cause,
      hint: 'name a directory that you can write to',
    })
  }
}
