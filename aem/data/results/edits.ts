import { lstatSync, readdirSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { diskPath } from '../folders/index.ts'
import { selectFiles, type EarlierResults } from '../folders/scan/index.ts'
import { ignoringErrors } from './journal-file.ts'
import type { Journal } from './journal.ts'

/** The files of tools that decide by modification times what to rebuild. */
const BUILD_FILE = /^(GNUmakefile|[Mm]akefile|CMakeLists\.txt|build\.ninja|meson\.build|Snakefile|Cargo\.toml)$/

/**
 * Touches the files of a project that were edited while a job ran, and returns their names. They are older than what the
 * job built from their previous versions, so a local make would never rebuild that. They keep their order.
 */
export async function touchEdits(journal: Journal): Promise<string[]> {
  if (!hasBuildFile(journal.directory)) return []
  const earlier: EarlierResults = {
    includes: () => false,
    isUntouched: () => false,
    isSetAside: (name) => journal.isSetAside(name),
    laterTimesOf: (name, stats) => journal.laterTimesOf(name, stats),
  }
  const { entries } = await selectFiles([{ name: '.', file: journal.directory }], { earlier, isCleared: () => true })
  const edits = entries.flatMap((entry) => (entry.type === 'file' && entry.laterMtimeMs !== undefined ? entry : []))
  const afterMs = edits.reduce((latestMs, { laterMtimeMs = 0 }) => Math.max(latestMs, laterMtimeMs), 0)
  return edits
    .toSorted((one, other) => one.mtimeMs - other.mtimeMs)
    .flatMap(({ path, file, mtimeMs }, rank) => {
      const stats = lstatSync(diskPath(file), { throwIfNoEntry: false })
      if (stats?.mtimeMs !== mtimeMs) return []
      utimesSync(diskPath(file), stats.atime, new Date(afterMs + rank))
      return path
    })
}

/** Returns whether a project is built by modification times. It looks only at the top two levels, so that other projects pay nothing for a second scan. */
export function hasBuildFile(directory: string): boolean {
  const isBuildFile = (name: string): boolean => BUILD_FILE.test(name)
  const top = readdirSync(directory, { withFileTypes: true })
  const namesIn = (name: string): string[] => ignoringErrors(() => readdirSync(join(directory, name))) ?? []
  return top.some((entry) => (entry.isDirectory() ? namesIn(entry.name).some(isBuildFile) : isBuildFile(entry.name)))
}
