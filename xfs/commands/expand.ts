import { asRoostError, isGlob, matchesGlob, RoostError } from '../../overlay/index.ts'
import type { FileEntry } from '../service/index.ts'
import type { GridFiles } from './grid-files.ts'
import { gridPath, textOf, within, type GridPath } from './grid-path.ts'

/**
 * What paths mean, each of which may be a pattern: a shell knows nothing of the grid and gives them on as they are, quoted or not. A name that is there
 * exactly so is meant itself. A pattern that ends in a slash matches directories alone. One that matches nothing is `ENOENT`, or with `keepsUnmatched` a name like any other.
 */
export async function expand(
  grid: GridFiles,
  paths: readonly string[],
  { keepsUnmatched = false } = {},
): Promise<GridPath[]> {
  const expanded: GridPath[] = []
  for (const place of paths.map(gridPath)) {
    const isLiteral = !isGlob(place.path) || (await typeOf(grid, place, { isLink: true })) !== undefined
    const places = isLiteral ? [place] : await matching(grid, place)
    if (places.length === 0 && !keepsUnmatched)
      throw new RoostError('ENOENT', `${textOf(place)}: nothing matches this`, {
        hint: 'a backslash before *, ? or [ has it mean itself',
      })
    for (const one of places.length > 0 ? places : [place]) expanded.push(one)
  }
  return expanded
}

/** The same where one thing alone will do. */
export async function expandOne(grid: GridFiles, path: string): Promise<GridPath> {
  const [first, ...others] = await expand(grid, [path])
  if (others.length === 0) return first!
  throw new RoostError('USAGE', `${others.length + 1} things match ${path}, and this command takes one`)
}

/** Name by name: only directories in which a pattern is to match are listed. */
async function matching(grid: GridFiles, pattern: GridPath): Promise<readonly GridPath[]> {
  let places: GridPath[] = [{ volume: pattern.volume, path: '/' }]
  for (const name of pattern.path.split('/').filter((part) => part !== '')) {
    const next: GridPath[] = []
    for (const place of places)
      if (!isGlob(name)) next.push(within(place, name))
      else if ((await typeOf(grid, place, { isLink: false })) === 'directory')
        for await (const entry of grid.list(place))
          if (matchesGlob(entry.name, name)) next.push(within(place, entry.name))
    places = next
  }
  const there: GridPath[] = []
  for (const place of places) {
    const type = await typeOf(grid, place, { isLink: true })
    if (pattern.path.endsWith('/') ? type === 'directory' : type !== undefined) there.push(place)
  }
  return there
}

/** Undefined where a path leads to nothing, as it does for a shell. */
async function typeOf(
  grid: GridFiles,
  place: GridPath,
  options: { readonly isLink: boolean },
): Promise<FileEntry['type'] | undefined> {
  try {
    return (await grid.look(place, options)).type
  } catch (thrown) {
    if (['ENOENT', 'ENOTDIR', 'EACCES', 'ELOOP'].includes(asRoostError(thrown).code)) return undefined
    throw thrown
  }
}
