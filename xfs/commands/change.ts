import { asRoostError, RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { withoutSlash } from '../protocol/index.ts'
import type { NameChange } from '../service/index.ts'
import { expand } from './expand.ts'
import { GridFiles } from './grid-files.ts'
import { gridPath, isNameless, nameOf, textOf, within, type GridPath } from './grid-path.ts'
import { ProgressLine } from '../../lib/terminal/index.ts'

/** Implements `roost fs mkdir`. With `--parents`, creates missing parents and accepts existing directories. */
export async function makeDirectories(
  context: CommandContext,
  paths: readonly string[],
  { parents }: { readonly parents?: true },
): Promise<void> {
  const grid = new GridFiles(context)
  for (const { volume, path } of paths.map(gridPath)) {
    const names = path.split('/').filter((name) => name !== '')
    const wanted = parents ? names.map((_, at) => `/${names.slice(0, at + 1).join('/')}`) : [path]
    for (const one of wanted)
      try {
        await grid.change(volume, { type: 'make-directory', path: one })
      } catch (thrown) {
        if (!parents || asRoostError(thrown).code !== 'EEXIST') throw thrown
        // Only the last component needs this check: if a parent is not a directory, the next step fails.
        if (one === wanted.at(-1) && (await grid.find({ volume, path: one }))?.type !== 'directory') throw thrown
      }
  }
  context.output.document({ paths: paths.map(gridPath).map(textOf) })
}

/** Implements `roost fs rm`. */
export async function remove(
  context: CommandContext,
  paths: readonly string[],
  { recursive, force }: { readonly recursive?: true; readonly force?: true },
): Promise<void> {
  const grid = new GridFiles(context)
  using line = new ProgressLine(context.output)
  let removedCount = 0
  const removals = async function* (location: GridPath, isDirectory: boolean): AsyncGenerator<NameChange, void, void> {
    if (isDirectory)
      for await (const { name, type } of grid.list(location))
        yield* removals(within(location, name), type === 'directory')
    yield { type: 'remove', path: location.path, isDirectory, remover: grid.remover }
    removedCount++
    line.update(() => `${removedCount} removed so far`)
  }
  const locations = await expand(grid, paths, { keepsUnmatched: force === true })
  // The catalog would reject such a path too, but only after its contents had been deleted.
  const nameless = locations.find(isNameless)
  if (nameless) {
    const what = nameOf(nameless) === '' ? 'is the root of the volume' : 'ends in "." or ".."'
    throw new RoostError('EINVAL', `${textOf(nameless)} ${what}`, {
      hint: 'give the name of the file or directory to remove',
    })
  }
  for (const location of locations)
    try {
      // With a trailing slash, a link would be resolved to the directory that it points to.
      const name = { ...location, path: withoutSlash(location.path) }
      const isDirectory = (await grid.lookup(name, { isLink: true })).type === 'directory'
      await grid.changeAll(location.volume, removals(location, isDirectory && recursive === true))
    } catch (thrown) {
      if (!force || asRoostError(thrown).code !== 'ENOENT') throw thrown
    }
  context.output.document({ removedCount })
}

/** Implements `roost fs rmdir`. */
export async function removeDirectories(context: CommandContext, paths: readonly string[]): Promise<void> {
  const grid = new GridFiles(context)
  const locations = await expand(grid, paths)
  for (const { volume, path } of locations) await grid.change(volume, { type: 'remove', path, isDirectory: true })
  context.output.document({ removedCount: locations.length })
}

/** Implements `roost fs ln`. The target of a symbolic link is not checked. */
export async function link(
  context: CommandContext,
  target: string,
  name: string,
  { symbolic }: { readonly symbolic?: true },
): Promise<void> {
  const grid = new GridFiles(context)
  const to = gridPath(name)
  if (symbolic) {
    await grid.change(to.volume, { type: 'make-link', path: to.path, target })
  } else {
    const from = gridPath(target)
    requireSameVolume(from, to)
    await grid.change(to.volume, { type: 'link', from: from.path, to: to.path })
  }
  context.output.document({ path: textOf(to), target })
}

/** Implements `roost fs touch`: creates empty files or updates modification times. */
export async function touch(context: CommandContext, paths: readonly string[]): Promise<void> {
  const grid = new GridFiles(context)
  const locations = await expand(grid, paths, { keepsUnmatched: true })
  for (const location of locations)
    if (await grid.find(location))
      await grid.change(location.volume, { type: 'set', path: location.path, modifiedMs: Date.now() })
    else
      await grid.write(location, new Uint8Array(0), { headers: { 'if-none-match': '*' } }).catch((thrown: unknown) => {
        if (asRoostError(thrown).code !== 'VOLUME_OFFLINE') throw thrown
        // An empty append also creates a file without replacing one.
        return grid.write(location, new Uint8Array(0), { method: 'POST' })
      })
  context.output.document({ paths: locations.map(textOf) })
}

function requireSameVolume(one: GridPath, other: GridPath): void {
  if (one.volume !== other.volume)
    throw new RoostError('EXDEV', `${textOf(one)} and ${textOf(other)} are in different volumes`)
}
