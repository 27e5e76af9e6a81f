import { asRoostError, RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import type { RemovalStep } from '../protocol/index.ts'
import { expand } from './expand.ts'
import { GridFiles } from './grid-files.ts'
import { gridPath, isNameless, nameOf, textOf, type GridPath } from './grid-path.ts'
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
  const removeSome = async ({ volume, path }: GridPath): Promise<RemovalStep> => {
    const request = { path, remover: grid.remover }
    if (recursive) return grid.send(volume, 'POST', `/volumes/${volume}/removals`, request)
    await grid.change(volume, { type: 'remove', isDirectory: false, ...request })
    return { removedCount: 1, isDone: true }
  }
  const locations = await expand(grid, paths, { keepsUnmatched: force === true })
  // The daemon would reject such a path too, but only after the earlier ones had been deleted.
  const nameless = locations.find(isNameless)
  if (nameless) {
    const what = nameOf(nameless) === '' ? 'is the root of the volume' : 'ends in "." or ".."'
    throw new RoostError('EINVAL', `${textOf(nameless)} ${what}`, {
      hint: 'give the name of the file or directory to remove',
    })
  }
  for (const location of locations)
    try {
      for (let isDone = false; !isDone;) {
        const step = await removeSome(location)
        removedCount += step.removedCount
        isDone = step.isDone
        line.update(() => `${removedCount} removed so far`)
      }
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
