import { stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { Failures, replaceEntry, TreeCopy, type Placement, type TreeEntry } from '../copy/index.ts'
import { below } from '../protocol/index.ts'
import type { TransferLocation, TransferReport } from '../service/index.ts'
import { BandwidthLimit, type LimitOptions } from './bandwidth-limit.ts'
import { expand } from './expand.ts'
import { GridFiles } from './grid-files.ts'
import { gridPath, nameOf, textOf, within, type GridPath } from './grid-path.ts'
import { makeLocalDirectory, openLocalFile, openStandardInput, STDIN } from './local-file.ts'
import { Tally } from './tally.ts'
import { asDirectory, locationOf, printStarted, startTransfer, waitForTransfer } from './transfers.ts'
import { Download, LocalTree, upload, volumeCopier, VolumeTree, withRoomCheck } from './trees/index.ts'

export interface CopyOptions extends LimitOptions {
  /** Copies directories with their contents. */
  readonly recursive?: true
  /** Lets a file replace a directory that is not empty. `get` needs it to replace any local entry. */
  readonly force?: true
}

/** Implements `roost fs put`. Copies into the target if it is a directory, and otherwise to that name. */
export async function put(
  context: CommandContext,
  sources: readonly string[],
  target: string,
  options: CopyOptions,
): Promise<void> {
  const to = gridPath(target)
  const [local, volume] = [new LocalTree(), new VolumeTree(context, to.volume)]
  const tally = new Tally(context.output, BandwidthLimit.of(options, context))
  const failures = new Failures(tally)
  // Unlike `sync`, `put` may be given an unrelated file that happens to have the same size and time.
  const rules = {
    comparison: 'time-and-contents',
    replaces: options.force ? 'trees' : 'entries',
    tally,
    failures,
  } as const
  const location = destinationResolver(volume.grid, to, sources.length)
  const pathFor = async (text: string): Promise<string> =>
    (await location(text === STDIN ? undefined : basename(join(text, '.')).replace(/^\.\.$/, '.'))).path
  const placeAll = async (): Promise<Placement[]> => {
    const tops: Placement[] = []
    for (const text of sources.filter((one) => one !== STDIN)) {
      const [source, path] = [await local.find(text), await pathFor(text)]
      if (source?.type === 'file' || (source?.type === 'directory' && options.recursive))
        tops.push(await placeIn(volume, source, { path, isNamed: path === to.path }))
    }
    return tops
  }
  const copier = upload(local, volume, tally, { readsBack: !options.recursive })
  const copying = new TreeCopy(withRoomCheck(copier, volume, rules, placeAll), rules)
  for (const text of sources) {
    const path = await pathFor(text)
    const source = text === STDIN ? undefined : local.require(text)
    if (source && source.type !== 'special') {
      requireRecursive(options, source, text)
      await copying.run(await placeIn(volume, source, { path, isNamed: path === to.path }))
      continue
    }
    const bytes = tally.counting(source ? await openLocalFile(text) : openStandardInput())
    const existing = path === to.path ? undefined : await volume.find(path, { isLink: true })
    const write = async (at: string): Promise<void> => {
      const replaced = at !== path && existing?.type === 'file' ? existing : undefined
      tally.written(await volume.grid.write({ ...to, path: at }, bytes, replaced && { mode: replaced.mode & 0o777 }))
    }
    await (!existing || (await volume.canOverwrite(existing)) ? write(path) : replaceEntry(volume, existing, write))
    tally.file()
  }
  tally.end()
  failures.requireNone({ keepsCode: true })
}

/** Implements `roost fs get`. */
export async function get(
  context: CommandContext,
  sources: readonly string[],
  target: string,
  options: CopyOptions,
): Promise<void> {
  const grid = new GridFiles(context)
  const tally = new Tally(context.output, BandwidthLimit.of(options, context))
  const found = await stat(target).catch(() => undefined)
  const isDirectory = found?.isDirectory() ?? target.endsWith('/')
  // A download is renamed over its target, which would destroy a device such as /dev/null.
  if (target === STDIN || (found && !found.isFile() && !isDirectory))
    throw new RoostError('USAGE', `${target} is neither a file nor a directory`, {
      hint: 'use `roost fs cat` to write a file to standard output',
    })
  const matches = await expand(grid, sources)
  if (matches.length > 1 && !isDirectory) throw notDirectory(target)
  if (isDirectory) await makeLocalDirectory(target)
  const [local, failures] = [new LocalTree(), new Failures(tally)]
  const rules = options.force
    ? ({ comparison: 'time-and-contents', replaces: 'trees' } as const)
    : ({ comparison: 'time', replaces: 'nothing' } as const)
  for (const [name, locations] of Map.groupBy(matches, ({ volume }) => volume)) {
    const volume = new VolumeTree(context, name, grid)
    const copying = new TreeCopy(new Download(volume, local, tally), { ...rules, tally, failures })
    for (const location of locations) {
      const source = await volume.require(location.path)
      requireRecursive(options, source, textOf(location))
      const path = isDirectory ? below(target, copiedName(location) || name) : target
      const isNamed = source.type === 'directory' && resolve(path) === resolve(target)
      await (source.type === 'directory' ? makeLocalDirectory(dirname(path)) : local.parts.scanBeside(path))
      await copying.run({ source, path, existing: await local.find(path, { isLink: !isNamed }), relative: '', isNamed })
      local.parts.removeFor(path)
    }
  }
  tally.end()
  failures.requireNone({ keepsCode: true })
}

export interface TransferOptions extends CopyOptions {
  /** Returns without waiting for the daemon's transfers to finish. */
  readonly async?: true
  /** Copies recursively, with owners, groups, attributes and ACLs. */
  readonly archive?: true
  /** False makes the destination the copy itself, even if it is a directory. */
  readonly targetDirectory?: boolean
}

/**
 * Implements `roost fs cp`. A copy within a volume only changes metadata. Any other copy is a transfer run by the
 * daemon.
 */
export function copy(
  context: CommandContext,
  sources: readonly string[],
  target: string,
  options: TransferOptions,
): Promise<void> {
  return copyOrMove(context, sources, target, {
    ...options,
    ...(options.archive && { recursive: true }),
    isMove: false,
  })
}

/**
 * Implements `roost fs mv`. A move within a volume is an atomic rename. Any other move removes each file once it has
 * been copied.
 */
export function move(
  context: CommandContext,
  sources: readonly string[],
  target: string,
  options: TransferOptions = {},
): Promise<void> {
  return copyOrMove(context, sources, target, { ...options, isMove: true })
}

async function copyOrMove(
  context: CommandContext,
  sources: readonly string[],
  target: string,
  { isMove, ...options }: TransferOptions & { readonly isMove: boolean },
): Promise<void> {
  const grid = new GridFiles(context)
  const tally = new Tally(context.output)
  const to = locationOf(target)
  const matches: TransferLocation[] = []
  for (const source of sources) {
    const location = locationOf(source)
    matches.push(...('url' in location ? [location] : await expand(grid, [source])))
  }
  const isPlaced = options.targetDirectory === false
  if (isPlaced && matches.length > 1) throw new RoostError('USAGE', `-T takes one source, but got ${matches.length}`)
  const started: TransferReport[] = []
  const failures = new Failures(tally)
  for (const from of matches)
    if ('volume' in from && 'volume' in to && from.volume === to.volume) {
      const { path } = isPlaced ? to : await destinationResolver(grid, to, matches.length)(copiedName(from))
      const volume = new VolumeTree(context, to.volume, grid)
      if (isMove) await volume.rename(from.path, path).then(() => tally.file())
      else await copyWithin({ volume, tally, failures, options }, from.path, { path, isNamed: path === to.path })
    } else {
      const into = matches.length > 1 ? asDirectory(to) : to
      const transfer = await startTransfer(grid, {
        from,
        to: into,
        isRecursive: options.recursive === true,
        isMove,
        isArchive: options.archive,
        isForced: options.force,
        ...(isPlaced && { isPlaced }),
      })
      started.push(transfer)
      if (!options.async) tally.add(await waitForTransfer(context, grid, transfer))
    }
  if (options.async) printStarted(context.output, started)
  else tally.end()
  failures.requireNone({ keepsCode: true })
}

type Target = Required<Pick<Placement, 'path' | 'isNamed'>>

async function copyWithin(
  {
    volume,
    tally,
    failures,
    options,
  }: { volume: VolumeTree; tally: Tally; failures: Failures; options: TransferOptions },
  path: string,
  target: Target,
): Promise<void> {
  const source = await volume.require(path)
  requireRecursive(options, source, volume.describe(path))
  if (await volume.contains(source, target.path))
    throw new RoostError('EINVAL', `${volume.describe(path)} cannot be copied into itself`)
  const [replaces, isExtended] = [options.force ? 'trees' : 'entries', options.archive === true] as const
  const rules = { comparison: 'nothing', replaces, isExtended, isMirror: isExtended, tally, failures } as const
  await new TreeCopy(volumeCopier(volume, volume, tally), rules).run(await placeIn(volume, source, target))
}

/** Looks up what a source replaces. A link that the user has named as the destination is followed. */
async function placeIn(volume: VolumeTree, source: TreeEntry, { path, isNamed }: Target): Promise<Placement> {
  return { source, path, isNamed, relative: '', existing: await volume.find(path, { isLink: !isNamed }) }
}

/**
 * Returns the name that a source gets in the target directory. As in `cp`, `..` becomes `.` so that it stays inside.
 */
function copiedName(source: GridPath): string {
  return nameOf(source) === '..' ? '.' : nameOf(source)
}

/**
 * Returns a function that maps a source's name to its destination: a path inside the target if that is a directory, or
 * the target itself if there is only one source.
 */
function destinationResolver(
  grid: GridFiles,
  target: GridPath,
  count: number,
): (name: string | undefined) => Promise<GridPath> {
  const found = grid.find(target)
  found.catch(() => {})
  return async (name) => {
    if ((await found)?.type === 'directory') {
      if (name !== undefined) return within(target, name)
      throw new RoostError('EISDIR', `${textOf(target)} is a directory`, {
        hint: 'add a file name to the destination when reading from standard input',
      })
    }
    if (count > 1 || target.path.endsWith('/')) throw notDirectory(textOf(target))
    return target
  }
}

function requireRecursive({ recursive }: CopyOptions, { type }: TreeEntry, path: string): void {
  if (type === 'directory' && !recursive) throw new RoostError('EISDIR', `${path} is a directory`)
}

function notDirectory(path: string): RoostError {
  return new RoostError('ENOTDIR', `destination ${path} is not a directory`)
}
