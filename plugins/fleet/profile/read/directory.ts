import { existsSync } from 'node:fs'
import { readdir, realpath, stat } from 'node:fs/promises'
import { join } from 'node:path'
import ignore from 'ignore'
import { RoostError } from '../../../../overlay/index.ts'
import { readTextFile } from '../../../../lib/terminal/index.ts'
import type { Problem } from '../types.ts'
import { parseProfiles, type ParsedProfiles } from './parse.ts'

const FILE_BYTES_MAX = 1024 * 1024
const ENTRIES_COUNT_MAX = 10_000
const YAML = /\.ya?ml$/i
const MISNAMED = /\.(ya?ml\.txt|ymal|yam|sls)$/i

/** Reads the YAML files below a directory, except hidden ones and those in its `.roostignore`. */
export async function readDirectory(root: string): Promise<ParsedProfiles> {
  const files = await listFiles(root).catch((cause: NodeJS.ErrnoException) => {
    const reasons: Record<string, string> = { ENOENT: 'it does not exist', ENOTDIR: 'it is not a directory' }
    throw new RoostError('USAGE', `cannot read ${cause.path ?? root}: ${reasons[cause.code ?? ''] ?? cause.message}`, {
      cause,
      hint: 'give the directory that holds all the profiles; list anything to skip in its .roostignore',
    })
  })
  const texts: Record<string, string> = {}
  const skipped: Problem[] = []
  for (const file of files)
    if (YAML.test(file)) texts[file] = await readTextFile(join(root, file), FILE_BYTES_MAX)
    else if (MISNAMED.test(file)) skipped.push({ file, line: 1, message: 'skipped; rename it to end in .yaml' })
  if (Object.keys(texts).length === 0)
    throw new RoostError('USAGE', `${root} has no .yaml or .yml files`, {
      hint: 'see docs/reference/profiles.md',
    })
  const { profiles, warnings } = parseProfiles(texts)
  return { profiles, warnings: [...skipped, ...warnings] }
}

async function listFiles(root: string): Promise<string[]> {
  const ignored = ignore().add('.*')
  const ignoreFile = join(root, '.roostignore')
  if (existsSync(ignoreFile)) ignored.add(await readTextFile(ignoreFile, FILE_BYTES_MAX))
  const files: string[] = []
  let count = 0
  async function visit(folder: string, ancestors: readonly string[]): Promise<void> {
    const real = await realpath(join(root, folder))
    if (ancestors.includes(real)) return
    for (const name of (await readdir(real)).sort()) {
      const path = join(folder, name)
      if (++count > ENTRIES_COUNT_MAX) throw new Error(`it has more than ${ENTRIES_COUNT_MAX} entries`)
      if (ignored.ignores(path)) continue
      // A broken link is an error: it may stand for profiles whose absence would change machines.
      const info = await stat(join(root, path))
      if (info.isFile()) files.push(path)
      else if (info.isDirectory() && !ignored.ignores(`${path}/`)) await visit(path, [...ancestors, real])
    }
  }
  await visit('', [])
  return files
}
