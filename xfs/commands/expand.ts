import { asRoostError, isGlob, matchesGlob, RoostError } from '../../overlay/index.ts'
import type { FileEntry } from '../service/index.ts'
import type { GridFiles } from './grid-files.ts'
import { gridPath, textOf, within, type GridPath } from './grid-path.ts'

/**
 * Expands glob patterns in volume paths, which the shell passes through unchanged. An existing name takes precedence
 * over its meaning as a pattern. A pattern with a trailing slash matches only directories. A pattern without matches
 * throws `ENOENT`, or is returned as a literal path if `keepsUnmatched` is set.
 */
export async function expand(
  grid: GridFiles,
  paths: readonly string[],
  { keepsUnmatched = false } = {},
): Promise<GridPath[]> {
  const expanded: GridPath[] = []
  for (const location of paths.map(gridPath)) {
    const isLiteral = !isGlob(location.path) || (await typeOf(grid, location, { isLink: true })) !== undefined
    const locations = isLiteral ? [location] : await matching(grid, location)
    if (locations.length === 0 && !keepsUnmatched)
      throw new RoostError('ENOENT', `no files match ${textOf(location)}`, {
        hint: 'to match *, ? or [ literally, put a backslash before it',
      })
    for (const one of locations.length > 0 ? locations : [location]) expanded.push(one)
  }
  return expanded
}

/** Expands a pattern that must match exactly one path. */
export async function expandOne(grid: GridFiles, path: string): Promise<GridPath> {
  const [first, ...others] = await expand(grid, [path])
  if (others.length === 0) return first!
  throw new RoostError('USAGE', `${others.length + 1} paths match ${path}, but this command takes only one`)
}

/** Matches a pattern one component at a time. Lists a directory only if the next component is a glob. */
async function matching(grid: GridFiles, pattern: GridPath): Promise<readonly GridPath[]> {
  const root = { volume: pattern.volume, path: '/' }
  // A closed volume must not look as if nothing matched.
  await grid.lookup(root)
  let locations: GridPath[] = [root]
  for (const name of pattern.path.split('/').filter((part) => part !== '')) {
    const next: GridPath[] = []
    for (const location of locations)
      if (!isGlob(name)) next.push(within(location, name))
      else if ((await typeOf(grid, location, { isLink: false })) === 'directory')
        for await (const entry of grid.list(location))
          if (matchesGlob(entry.name, name)) next.push(within(location, entry.name))
    locations = next
  }
  const there: GridPath[] = []
  for (const location of locations) {
    const type = await typeOf(grid, location, { isLink: true })
    if (pattern.path.endsWith('/') ? type === 'directory' : type !== undefined) there.push(location)
  }
  return there
}

/** Returns the type of an entry, or undefined if the path cannot be resolved. A shell ignores the same errors. */
async function typeOf(
  grid: GridFiles,
  location: GridPath,
  options: { readonly isLink: boolean },
): Promise<FileEntry['type'] | undefined> {
  try {
    return (await grid.lookup(location, options)).type
  } catch (thrown) {
    if (['ENOENT', 'ENOTDIR', 'EACCES', 'ELOOP'].includes(asRoostError(thrown).code)) return undefined
    throw thrown
  }
}
