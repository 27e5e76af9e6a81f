import { asRoostError, RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { withoutSlash } from '../protocol/index.ts'
import type { NameChange } from '../service/index.ts'
import { expand } from './expand.ts'
import { GridFiles } from './grid-files.ts'
import { gridPath, isNameless, nameOf, textOf, within, type GridPath } from './grid-path.ts'
import { ProgressLine } from './progress-line.ts'

/** `roost fs mkdir`: directories; with `--parents` those above them too, and none is an error that is there. */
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
        // What is on the way and no directory fails with the next name.
        if (one === wanted.at(-1) && (await grid.find({ volume, path: one }))?.type !== 'directory') throw thrown
      }
  }
}

/** `roost fs rm`: files, and with `-r` directories with all that is in them. */
export async function remove(
  context: CommandContext,
  paths: readonly string[],
  { recursive, force }: { readonly recursive?: true; readonly force?: true },
): Promise<void> {
  const grid = new GridFiles(context)
  using line = new ProgressLine(context.output)
  let removedCount = 0
  const removals = async function* (place: GridPath, isDirectory: boolean): AsyncGenerator<NameChange, void, void> {
    if (isDirectory)
      for await (const { name, type } of grid.list(place)) yield* removals(within(place, name), type === 'directory')
    yield { type: 'remove', path: place.path, isDirectory }
    removedCount++
    line.say(() => `${removedCount} removed so far`)
  }
  const places = await expand(grid, paths, { keepsUnmatched: force === true })
  // The catalog would refuse it too, when all that is in it has gone.
  const nameless = places.find(isNameless)
  if (nameless) {
    const what = nameOf(nameless) === '' ? 'is the volume itself' : 'ends in dots'
    throw new RoostError('EINVAL', `${textOf(nameless)} ${what}`, { hint: 'name what is to go' })
  }
  for (const place of places)
    try {
      // With its slash a link would be taken for the directory that it leads to.
      const name = { ...place, path: withoutSlash(place.path) }
      const isDirectory = (await grid.look(name, { isLink: true })).type === 'directory'
      await grid.changeAll(place.volume, removals(place, isDirectory && recursive === true))
    } catch (thrown) {
      if (!force || asRoostError(thrown).code !== 'ENOENT') throw thrown
    }
}

/** `roost fs rmdir`: empty directories. */
export async function removeDirectories(context: CommandContext, paths: readonly string[]): Promise<void> {
  const grid = new GridFiles(context)
  for (const { volume, path } of await expand(grid, paths))
    await grid.change(volume, { type: 'remove', path, isDirectory: true })
}

/** `roost fs ln`: another name for a file; with `-s` a symbolic link, which may lead anywhere. */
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
    return
  }
  const from = gridPath(target)
  requireSameVolume(from, to)
  await grid.change(to.volume, { type: 'link', from: from.path, to: to.path })
}

/** `roost fs touch`: an empty file, or one that was changed just now. */
export async function touch(context: CommandContext, paths: readonly string[]): Promise<void> {
  const grid = new GridFiles(context)
  for (const place of await expand(grid, paths, { keepsUnmatched: true }))
    if (await grid.find(place))
      await grid.change(place.volume, { type: 'set', path: place.path, modifiedMs: Date.now() })
    else await grid.write(place, new Uint8Array(0), { headers: { 'if-none-match': '*' } })
}

function requireSameVolume(one: GridPath, other: GridPath): void {
  if (one.volume !== other.volume)
    throw new RoostError('EXDEV', `${textOf(one)} and ${textOf(other)} are in two volumes`)
}
