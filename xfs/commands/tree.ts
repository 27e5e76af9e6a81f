import { safeName } from '../protocol/index.ts'
import type { FileEntry } from '../service/index.ts'
import type { GridFiles } from './grid-files.ts'
import { within, type GridPath } from './grid-path.ts'

export interface WalkedEntry {
  readonly location: GridPath
  readonly entry: FileEntry
  /** The path components from the start of the walk. They are validated, so they are safe to append to a local path. */
  readonly names: readonly string[]
}

/** Yields an entry and everything below it, without following links. A directory is yielded before it is listed. */
export async function* walkTree(
  grid: GridFiles,
  location: GridPath,
  entry: FileEntry,
  names: readonly string[] = [],
): AsyncGenerator<WalkedEntry, void, void> {
  yield { location, entry, names }
  if (entry.type !== 'directory') return
  for await (const { name, ...child } of grid.list(location))
    yield* walkTree(grid, within(location, name), child, [...names, safeName(name)])
}
