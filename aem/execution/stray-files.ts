import { existsSync, lstatSync, opendirSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { STRAY_FILES_WARNING } from '../protocol/index.ts'
import { HOME_NAME } from './environment.ts'
import { noteInOutput, type Unit } from './unit.ts'

/** The caches, settings and histories that programs write to a home directory without being asked. */
const INCIDENTAL =
  /^\.(cache|config|nv|triton|conda|mamba|npm|ipython|jupyter|java|keras\/keras\.json|local\/(state|share\/jupyter)|\w*history|lesshst|viminfo|wget-hsts|bashrc|(bash_)?profile)$/
/** The empty files in a unit's directory which say that a warning has been given. */
const STRAY_MARKERS = { home: 'home-noted', beside: 'beside-noted' } as const
const NAMED_COUNT_MAX = 5
const VISITED_COUNT_MAX = 1_000

/** Names the files that a finished unit has written outside its sandbox, which are not among its results. */
export function warnOfStrayFiles(unit: Unit): void {
  warnOfHomeFiles(unit)
  warnOfFilesBeside(unit)
}

/** Puts the warning about a finished unit's stray files, if it has any, before its other warning. */
export function withStrayFilesWarning(
  { path }: { readonly path: string },
  other: string | undefined,
): string | undefined {
  if (!Object.values(STRAY_MARKERS).some((marker) => existsSync(join(path, marker)))) return other
  return other === undefined ? STRAY_FILES_WARNING : `${STRAY_FILES_WARNING}; ${other}`
}

/** Names, once, the files that a finished unit has written to paths such as `../output`. Returns whether it did. */
export function warnOfFilesBeside(unit: Unit): boolean {
  const { directory } = unit
  if (!directory) return false
  try {
    const { work, sandboxParents } = directory
    const files = sandboxParents.flatMap((parent, at) => {
      const child = basename(sandboxParents[at - 1] ?? work)
      return findFiles(parent, (path) => path === child).map((path) => '../'.repeat(at + 1) + path)
    })
    if (files.length === 0) return false
    writeFileSync(join(directory.path, STRAY_MARKERS.beside), '', { flag: 'wx' })
    noteInOutput(unit, `warning: files written outside the job's folder are not fetched: ${listOf(files)}`)
    noteInOutput(unit, `\`..\` is ${dirname(work)} on ${hostname()}; copy them before the job's files expire`)
    noteInOutput(unit, "write results to the job's folder, or submit from a folder that also contains these paths")
    return true
  } catch {
    // The warning was given before a restart, or the unit has removed these directories.
    return false
  }
}

/** Names, once, the files that a finished unit has left in its temporary home directory. Returns whether it did. */
export function warnOfHomeFiles(unit: Unit): boolean {
  const { order, directory } = unit
  if (!order.folder?.here || !directory) return false
  try {
    const files = findFiles(join(directory.tmp, HOME_NAME), (path) => INCIDENTAL.test(path))
    if (files.length === 0) return false
    writeFileSync(join(directory.path, STRAY_MARKERS.home), '', { flag: 'wx' })
    noteInOutput(unit, `warning: files left in HOME are not fetched: ${listOf(files.map((path) => `~/${path}`))}`)
    noteInOutput(unit, `write results to the job's folder${unit.cache ? ', and downloads to ~/.cache' : ''}`)
    return true
  } catch {
    // The warning was given before a restart, or the unit has removed its home directory.
    return false
  }
}

function listOf(files: readonly string[]): string {
  const names = files.slice(0, NAMED_COUNT_MAX).map((path) => path.replaceAll(/\p{Cc}/gu, '?'))
  return names.join(', ') + (files.length > names.length ? ' and more' : '')
}

/** Lists files, those in hidden directories last, without following links. */
function findFiles(root: string, isIgnored: (path: string) => boolean): string[] {
  const files: string[] = []
  const directories = lstatSync(root).isDirectory() ? [''] : []
  for (const parent of directories) {
    try {
      using entries = opendirSync(join(root, parent))
      for (let entry = entries.readSync(); entry; entry = entries.readSync()) {
        const path = join(parent, entry.name)
        if (files.length + directories.length > VISITED_COUNT_MAX) {
          files.push(path)
          break
        }
        if (!isIgnored(path)) (entry.isDirectory() ? directories : files).push(path)
      }
    } catch {
      files.push(`${parent}/`)
    }
  }
  return files.toSorted((one, other) => Number(one.startsWith('.')) - Number(other.startsWith('.')))
}
