import { safeName } from '../protocol/index.ts'
import type { FileEntry } from '../service/index.ts'
import type { GridFiles } from './grid-files.ts'
import { within, type GridPath } from './grid-path.ts'

export interface Met {
  readonly place: GridPath
  readonly entry: FileEntry
  /** That lead to it from where the walk began; none of them leads anywhere else on a disk. */
  readonly names: readonly string[]
}

/** A thing and, where it is a directory, all that is below it. A directory is listed when it has been given; links are not followed. */
export async function* treeOf(
  grid: GridFiles,
  place: GridPath,
  entry: FileEntry,
  names: readonly string[] = [],
): AsyncGenerator<Met, void, void> {
  yield { place, entry, names }
  if (entry.type !== 'directory') return
  for await (const { name, ...child } of grid.list(place))
    yield* treeOf(grid, within(place, name), child, [...names, safeName(name)])
}
