import { isUtf8 } from 'node:buffer'
import { randomUUID } from 'node:crypto'
import { readFileSync, type Stats } from 'node:fs'
import { lstat, readdir, readlink, rm, stat, symlink } from 'node:fs/promises'
import { basename, join, posix, resolve } from 'node:path'
import { disposable, RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import type { FileEntry, TransferLocation, TransferReport } from '../service/index.ts'
import {
  copiedDirectoryMode,
  escapeName,
  runConcurrently,
  SNAPSHOTS_NAME,
  TreeWriter,
  UndecodableNames,
} from '../protocol/index.ts'
import { expand } from './expand.ts'
import { fetchFile } from './fetch-file.ts'
import { GridFiles } from './grid-files.ts'
import { gridPath, nameOf, textOf, within, type GridPath } from './grid-path.ts'
import {
  openLocalFile,
  makeLocalDirectory,
  openStandardInput,
  READ_BYTES,
  readLocal,
  STDIN,
  writeError,
} from './local-file.ts'
import { Tally } from './tally.ts'
import { asDirectory, locationOf, printStarted, startTransfer, waitForTransfer } from './transfers.ts'
import { walkTree } from './tree.ts'
import { volumeDestination } from './volume-destination.ts'

export interface CopyOptions {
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
  const grid = new GridFiles(context)
  const tally = new Tally(context.output)
  const to = gridPath(target)
  const undecodable = new UndecodableNames()
  const location = destinationResolver(grid, to, sources.length)
  for (const source of sources) {
    const upload = { grid, tally, options, undecodable, writer: newTreeWriter(grid, to, options) }
    if (source === STDIN) await putPiped(upload, openStandardInput(), await location(undefined))
    else await putTree(upload, source, await location(basename(join(source, '.')).replace(/^\.\.$/, '.')))
  }
  tally.end()
  undecodable.requireNone()
}

/** Implements `roost fs get`. */
export async function get(
  context: CommandContext,
  sources: readonly string[],
  target: string,
  options: CopyOptions,
): Promise<void> {
  const grid = new GridFiles(context)
  const tally = new Tally(context.output)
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
  for (const source of matches) {
    const entry = await grid.lookup(source)
    const path = isDirectory ? join(target, copiedName(source) || source.volume) : target
    await getTree({ grid, tally, options, namedPath: resolve(target) }, source, entry, path)
  }
  tally.end()
}

export interface TransferOptions extends CopyOptions {
  /** Returns without waiting for the daemon's transfers to finish. */
  readonly async?: true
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
  return copyOrMove(context, sources, target, { ...options, isMove: false })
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
  const started: TransferReport[] = []
  for (const from of matches)
    if ('volume' in from && 'volume' in to && from.volume === to.volume)
      await (isMove ? moveWithin : copyWithin)(
        { grid, tally, options, writer: newTreeWriter(grid, to, options) },
        from,
        await destinationResolver(grid, to, matches.length)(copiedName(from)),
      )
    else {
      const into = matches.length > 1 ? asDirectory(to) : to
      const transfer = await startTransfer(grid, {
        from,
        to: into,
        isRecursive: options.recursive === true,
        isMove,
        isForced: options.force,
      })
      started.push(transfer)
      if (!options.async) tally.add(await waitForTransfer(context, grid, transfer))
    }
  if (options.async) printStarted(context.output, started)
  else tally.end()
}

interface CopyContext {
  readonly grid: GridFiles
  readonly tally: Tally
  readonly options: CopyOptions
}

interface VolumeCopy extends CopyContext {
  readonly writer: TreeWriter
}

interface Upload extends VolumeCopy {
  readonly undecodable: UndecodableNames
}

interface Download extends CopyContext {
  /** The absolute path that the user gave as the destination. It may be a link to a directory. */
  readonly namedPath: string
}

/** Returns a writer for one source. Two sources may have the same name, so they cannot share a writer. */
function newTreeWriter(grid: GridFiles, { volume, path }: GridPath, { force }: CopyOptions): TreeWriter {
  return new TreeWriter(volumeDestination(grid, volume), {
    namedPath: path,
    isForced: force === true,
    newId: randomUUID,
  })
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

/**
 * Uploads a local tree. Creates directories during the walk and uploads files concurrently. Follows a symbolic link
 * only if it is the source itself.
 */
async function putTree(operation: Upload, source: string, target: GridPath): Promise<void> {
  const { tally, options, writer, undecodable } = operation
  const walk = async function* (from: string, to: GridPath): AsyncGenerator<() => Promise<void>, void, void> {
    const isNamed = from === source
    const found = await readLocal<Stats>(from, isNamed ? stat : lstat)
    if (found.isDirectory()) {
      requireRecursive(options, from)
      await writer.writeDirectory(to.path, found.mode)
      for (const name of await readLocal(from, (path) => readdir(path, 'buffer')))
        if (isUtf8(name)) yield* walk(join(from, name.toString()), within(to, name.toString()))
        else undecodable.add(join(from, escapeName(name)))
    } else if (found.isFile()) yield () => putFile(operation, from, found, to)
    else if (found.isSymbolicLink()) yield () => putLink(operation, from, to)
    else if (isNamed) yield async () => putPiped(operation, await openLocalFile(from), to)
    else tally.skip(from)
  }
  await runConcurrently(walk(source, target), PUT_CONCURRENCY)
}

/** Concurrent uploads. Higher than for downloads, which each read ahead, so that small files can be sent in batches. */
const PUT_CONCURRENCY = 64

async function putFile(
  { grid, tally, writer }: Upload,
  source: string,
  { size, mode }: Stats,
  target: GridPath,
): Promise<void> {
  await writer.writeFile(target.path, async (path) => {
    if (size <= READ_BYTES) {
      const bytes = await readLocal(source, () => readFileSync(source))
      await grid.write({ ...target, path }, bytes, { mode })
      tally.bytes(bytes.length)
    } else {
      tally.expect(size)
      const bytes = tally.counting(await openLocalFile(source))
      await grid.write({ ...target, path }, disposable(bytes), { mode, sizeBytes: size })
    }
  })
  tally.file()
}

async function putLink({ tally, writer, undecodable }: Upload, source: string, { path }: GridPath): Promise<void> {
  const linkTarget = await readLocal(source, () => readlink(source, 'buffer'))
  if (!isUtf8(linkTarget)) return undecodable.add(source)
  await writer.writeLink(path, linkTarget.toString())
  tally.file()
}

async function putPiped(
  { grid, tally, writer }: Upload,
  bytes: AsyncIterable<Uint8Array>,
  target: GridPath,
): Promise<void> {
  await writer.writeFile(target.path, (path) => grid.write({ ...target, path }, tally.counting(bytes)))
  tally.file()
}

async function getTree(operation: Download, source: GridPath, entry: FileEntry, target: string): Promise<void> {
  if (entry.type === 'directory') requireRecursive(operation.options, textOf(source))
  const walk = async function* (): AsyncGenerator<() => Promise<void>, void, void> {
    for await (const { location, entry: found, names } of walkTree(operation.grid, source, entry)) {
      const path = join(target, ...names)
      if (found.type === 'directory') await getDirectory(operation, found, path)
      else yield () => getFile(operation, location, found, path)
    }
  }
  await runConcurrently(walk())
}

async function getDirectory({ options, namedPath }: Download, { mode }: FileEntry, target: string): Promise<void> {
  const existing = resolve(target) === namedPath ? undefined : await lstat(target).catch(() => undefined)
  if (existing && !existing.isDirectory()) {
    if (!options.force) throw alreadyExists(target)
    await rm(target).catch((thrown: unknown) => Promise.reject(writeError(target, thrown)))
  }
  await makeLocalDirectory(target, copiedDirectoryMode(mode))
}

async function getFile(operation: CopyContext, source: GridPath, entry: FileEntry, target: string): Promise<void> {
  const { grid, tally, options } = operation
  const linkTarget = entry.type === 'link' ? (await grid.lookup(source, { isLink: true })).target! : undefined
  const found = await lstat(target).catch(() => undefined)
  const replacesDirectory = found?.isDirectory() === true
  if (found && !options.force) {
    // Accept an entry that an earlier attempt has already downloaded.
    const isSame = found.isSymbolicLink()
      ? (await readlink(target)) === linkTarget
      : entry.type === 'file' &&
        found.isFile() &&
        found.size === entry.sizeBytes &&
        found.mtime.getTime() === entry.modifiedMs
    if (!isSame) throw alreadyExists(target)
  } else if (linkTarget !== undefined) {
    await rm(target, { force: true, recursive: replacesDirectory })
      .then(() => symlink(linkTarget, target))
      .catch((thrown: unknown) => Promise.reject(writeError(target, thrown)))
  } else await fetchFile({ grid, tally, replacesDirectory }, source, entry, target)
  tally.file()
}

async function moveWithin({ grid, tally }: CopyContext, source: GridPath, target: GridPath): Promise<void> {
  await grid.change(target.volume, { type: 'rename', from: source.path, to: target.path })
  tally.file()
}

/** Copies a file or tree within one volume. */
async function copyWithin(operation: VolumeCopy, source: GridPath, target: GridPath): Promise<void> {
  const { grid } = operation
  const entry = await grid.lookup(source)
  if (entry.type === 'directory') requireRecursive(operation.options, textOf(source))
  // A snapshot shares its inode numbers with the live tree, so the check below would wrongly reject a restore.
  const isSnapshot = source.path.split('/').find((name) => name !== '' && name !== '.') === SNAPSHOTS_NAME
  if (entry.type === 'directory' && !isSnapshot && (await isBelow(grid, target, entry.inode)))
    throw new RoostError('EINVAL', `${textOf(source)} cannot be copied into itself`)
  const walk = async function* (): AsyncGenerator<() => Promise<void>, void, void> {
    for await (const { location, entry: found, names } of walkTree(grid, source, entry)) {
      const to = names.reduce(within, target)
      if (found.type === 'directory') await operation.writer.writeDirectory(to.path, found.mode)
      else yield () => copyFile(operation, location, found, to)
    }
  }
  await runConcurrently(walk())
}

/**
 * Reports whether a path, which need not exist, is the given directory or lies inside it. Compares inodes, because `..`
 * and links give a directory many paths.
 */
async function isBelow(grid: GridFiles, location: GridPath, directory: number): Promise<boolean> {
  let at = (await grid.find(location)) ? location : { ...location, path: posix.dirname(location.path) }
  for (let below: number | undefined; ; at = within(at, '..')) {
    const { inode, type } = await grid.lookup(at)
    if (inode === directory) return true
    if (inode === below || type !== 'directory') return false
    below = inode
  }
}

async function copyFile(
  { grid, tally, writer }: VolumeCopy,
  source: GridPath,
  entry: FileEntry,
  target: GridPath,
): Promise<void> {
  if (entry.type === 'link') await writer.writeLink(target.path, (await grid.lookup(source, { isLink: true })).target!)
  else await writer.writeFile(target.path, (to) => grid.change(target.volume, { type: 'copy', from: source.path, to }))
  tally.file()
}

function alreadyExists(path: string): RoostError {
  return new RoostError('CONFLICT', `${path} already exists`, { hint: 'use --force to replace it' })
}

function requireRecursive({ recursive }: CopyOptions, path: string): void {
  if (!recursive) throw new RoostError('EISDIR', `${path} is a directory`)
}

function notDirectory(path: string): RoostError {
  return new RoostError('ENOTDIR', `destination ${path} is not a directory`)
}
