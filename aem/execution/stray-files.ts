import { existsSync, lstatSync, opendirSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { HOME_ROOT, isWithin, SCRATCH_ROOTS, shownNameOf } from '../data/disk/index.ts'
import type { ResultEntry } from '../data/results/index.ts'
import { STRAY_FILES_WARNING, submittedIdOf, type UnitId } from '../protocol/index.ts'
import { walkScratch } from './results/index.ts'
import { noteInOutput, type Unit } from './unit.ts'

/** The settings and histories that programs write to a home directory without being asked. */
const INCIDENTAL =
  /^\/~\/\.(config|conda|mamba|ipython|jupyter|java|keras\/keras\.json|local\/(state|share\/jupyter)|\w*history|lesshst|viminfo|wget-hsts|bashrc|(bash_)?profile)(\/|$)/
/** The empty files in a unit's directory which say that a warning has been given. */
const STRAY_MARKERS = { scratch: 'home-noted', beside: 'beside-noted' } as const
const NAMED_COUNT_MAX = 5
const VISITED_COUNT_MAX = 1_000

/** Names the files that a finished unit has written outside its sandbox, which do not come back by themselves. */
export function warnOfStrayFiles(unit: Unit): void {
  warnOfScratchFiles(unit)
  warnOfFilesBeside(unit)
}

/** Puts the warning about a finished unit's stray files, if it has any, before its other warning. */
export function withStrayFilesWarning(
  unitId: UnitId,
  { path }: { readonly path: string },
  other: string | undefined,
): string | undefined {
  const hasScratch = existsSync(join(path, STRAY_MARKERS.scratch))
  const hasBeside = existsSync(join(path, STRAY_MARKERS.beside))
  if (!hasScratch && !hasBeside) return other
  const files = hasBeside
    ? `files that the job wrote ${hasScratch ? 'to HOME, to /tmp or ' : ''}beside its folder`
    : `without \`roost get ${submittedIdOf(unitId)} --all\`, files that the job wrote to HOME or /tmp`
  const warning = `${files} ${STRAY_FILES_WARNING}`
  return other === undefined ? warning : `${warning}; ${other}`
}

/** Names, once, the files that a finished unit has written to paths such as `../output`. */
function warnOfFilesBeside(unit: Unit): void {
  const { directory } = unit
  if (!directory) return
  try {
    const { work, sandboxParents } = directory
    const files = sandboxParents.flatMap((parent, at) => {
      const child = basename(sandboxParents[at - 1] ?? work)
      return findFiles(parent, (path) => path === child).map((path) => '../'.repeat(at + 1) + path)
    })
    if (files.length === 0) return
    writeFileSync(join(directory.path, STRAY_MARKERS.beside), '', { flag: 'wx' })
    noteInOutput(unit, `warning: files written outside the job's folder are not fetched: ${listOf(files)}`)
    noteInOutput(unit, `\`..\` is ${dirname(work)} on ${hostname()}; copy them before the job's files expire`)
    noteInOutput(unit, "write results to the job's folder, or submit from a folder that also contains these paths")
  } catch {
    // The warning was given before a restart, or the unit has removed these directories.
  }
}

/** Names, once, a finished unit's scratch files, which only `roost get` fetches. */
function warnOfScratchFiles(unit: Unit): void {
  const { order, directory } = unit
  if (!directory) return
  const found: ResultEntry[] = []
  for (const entry of walkScratch(order, directory, { isIgnored: (name) => INCIDENTAL.test(name) }))
    if (found.push(entry) === VISITED_COUNT_MAX) break
  const names = found.filter(isNotable).map(({ name }) => name)
  if (names.length === 0) return
  const roots = SCRATCH_ROOTS.filter((root) => names.some((name) => isWithin(name, root)))
  const paths = roots.map((root) => (root === HOME_ROOT ? "'~'" : root))
  const shown = names.toSorted((one, other) => rankOf(one) - rankOf(other)).map(shownNameOf)
  try {
    writeFileSync(join(directory.path, STRAY_MARKERS.scratch), '', { flag: 'wx' })
    noteInOutput(unit, `warning: files left in HOME or /tmp are not fetched: ${listOf(shown)}`)
    noteInOutput(unit, `fetch them with \`roost get ${order.jobId} ${paths.join(' ')}\``)
  } catch {
    // The warning was given before a restart, or the disk is full.
  }
}

/** Returns whether a user may miss a scratch file. An empty file in /tmp is a lock or a mount point. */
export function isNotable(entry: ResultEntry): boolean {
  if (INCIDENTAL.test(entry.name)) return false
  return entry.type === 'file' ? entry.bytes > 0 || isWithin(entry.name, HOME_ROOT) : entry.type === 'skipped'
}

/** Sorts the home directory before /tmp, and hidden names last. */
function rankOf(name: string): number {
  const isHidden = name.split('/')[2]?.startsWith('.') ?? false
  return (isHidden ? 2 : 0) + (isWithin(name, HOME_ROOT) ? 0 : 1)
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
