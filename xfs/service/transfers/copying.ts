import { randomUUID } from 'node:crypto'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { below, HardLinks, safeName, runConcurrently, TreeWriter, UndecodableNames } from '../../protocol/index.ts'
import { VolumeSite, type Site, type SiteEntry } from './sites/index.ts'

/** One end of a copy: a site and a path on it. */
export interface Endpoint {
  readonly site: Site
  readonly path: string
  /** The location as shown in messages. */
  readonly displayName: string
}

/** Receives the progress of a copy. */
export interface Progress {
  /** Reports the total size of a single-file copy, if it is known. */
  size(bytes: number | undefined): void
  bytes(count: number): void
  file(): void
  /** Reports a special file that was skipped. */
  skip(path: string): void
}

export interface CopyOptions {
  readonly isRecursive: boolean
  /** Removes each source file once it is copied, and finally the directories that have become empty. */
  readonly isMove: boolean
  /** Between volumes, also copies owners, groups, attributes and ACLs. A move always does. */
  readonly isArchive?: boolean
  /** Lets a file or link replace a directory that is not empty. */
  readonly isForced: boolean
  /** Whether the destination's name was taken from the source. If so, a link with that name is replaced. */
  readonly isNameDerived: boolean
  /** The path on the destination for partial files. */
  readonly temporaryPath: string
  readonly progress: Progress
  readonly signal: AbortSignal
}

/** Copies a file or a directory tree. Each file is written atomically. */
export async function copy(from: Endpoint, to: Endpoint, options: CopyOptions): Promise<void> {
  const { signal, progress, temporaryPath, isRecursive, isMove, isForced, isNameDerived } = options
  // Moving a link moves the link itself, and must not empty its target.
  const entry = await from.site.lookup(from.path, { isLink: isMove })
  if (!entry) throw new RoostError('ENOENT', `${from.displayName} does not exist`)
  requireOrdinary(entry, from.displayName)
  if (entry.type === 'directory' && !isRecursive && !isMove)
    throw new RoostError('EISDIR', `${from.displayName} is a directory`)

  const writer = new TreeWriter(to.site, {
    namedPath: isNameDerived ? undefined : to.path,
    isForced,
    newId: randomUUID,
  })
  const undecodable = new UndecodableNames()
  let overflow: RoostError | undefined
  const hardLinks = new HardLinks<Promise<string | undefined>>((error) => (overflow = error))
  const describe = async (source: string, found: SiteEntry): Promise<Described> =>
    (isMove || options.isArchive) && from.site instanceof VolumeSite && to.site instanceof VolumeSite
      ? { ...found, extended: await to.site.adoptMetadata(from.site, source, found.type === 'link') }
      : found
  /** Copies the first name of a file or link. Returns the copy's path, or undefined if it was skipped. */
  const copyFirst = async (source: string, target: string, found: SiteEntry): Promise<string | undefined> => {
    const described = await describe(source, found)
    if (found.type === 'link') {
      const linkTarget = await from.site.readLink(source)
      if (linkTarget === undefined) return void undecodable.add(source)
      await writer.writeLink(target, linkTarget)
    } else
      await writer.writeFile(target, async (path) => {
        const { sizeBytes, bytes } = await from.site.open(source, signal)
        if (entry.type === 'file') progress.size(sizeBytes)
        await to.site.write(path, counted(bytes, options), {
          mode: initialMode(described),
          sizeBytes,
          temporaryPath,
          signal,
        })
      })
    await setMetadata(to.site, target, described)
    return target
  }
  const copyFile = async (source: string, target: string, found: SiteEntry): Promise<void> => {
    const link = to.site.makeHardLink?.bind(to.site)
    const isLinkable = link && found.type === 'file' && found.inode !== undefined
    const file = { ...found, inode: found.inode ?? '', linksCount: isLinkable ? (found.linksCount ?? 1) : 1 }
    const earlier = hardLinks.take(file)
    const copying = earlier ?? copyFirst(source, target, found)
    if (!earlier) hardLinks.add(file, copying)
    const first = await copying
    if (first === undefined) return
    if (earlier && link) await writer.writeHardLink(target, (path) => link(first, path))
    if (isMove) await from.site.remove(source, found.type)
    progress.file()
  }
  /** The directories that get their metadata once they are filled, deepest first. */
  const filled: (readonly [string, Described])[] = []
  const emptied: string[] = []
  let skippedCount = 0
  const walk = async function* (
    source: string,
    target: string,
    found: SiteEntry,
  ): AsyncGenerator<() => Promise<void>, void> {
    signal.throwIfAborted()
    if (found.type === 'special') {
      skippedCount++
      return progress.skip(source)
    }
    if (found.type !== 'directory') {
      yield () => copyFile(source, target, found)
      return
    }
    const described = await describe(source, found)
    const isNew = await writer.writeDirectory(target, initialMode(described))
    const skippedBefore = skippedCount
    for await (const { name, ...child } of from.site.list(source))
      if (child.isUndecodable) undecodable.add(below(source, name))
      else yield* walk(below(source, safeName(name)), below(target, name), child)
    if (isNew || described.extended || target !== to.path) filled.push([target, described])
    if (isMove && skippedCount === skippedBefore) emptied.push(source)
  }
  await runConcurrently(walk(from.path, to.path, entry), to.site.concurrency)
  for (const directory of filled) await setMetadata(to.site, ...directory)
  undecodable.requireNone()
  for (const directory of emptied) await from.site.remove(directory, 'directory')
  if (overflow) throw overflow
}

type Described = Parameters<NonNullable<Site['setMetadata']>>[1]

/** Returns the mode with which to create a copy. It stays private until it has the ACL or group that restricts it. */
function initialMode({ mode, extended }: Described): number {
  return extended?.members || extended?.group ? 0o600 : mode & 0o777
}

async function setMetadata(site: Site, path: string, source: Described): Promise<void> {
  // A web server has no metadata to copy.
  if (source.modifiedMs === undefined) return
  await site.setMetadata?.(path, source).catch((thrown: unknown) => {
    // An existing entry may belong to someone else, and then keeps its mode.
    if (source.extended || !['EPERM', 'EACCES'].includes(asRoostError(thrown).code)) throw thrown
  })
}

/** Throws `EINVAL` if the source or destination of a copy is a special file. */
export function requireOrdinary(entry: SiteEntry | undefined, displayName: string): void {
  if (entry?.type === 'special') throw new RoostError('EINVAL', `${displayName} is neither a file nor a directory`)
}

async function* counted(
  bytes: AsyncIterable<Uint8Array>,
  { progress, signal }: CopyOptions,
): AsyncGenerator<Uint8Array, void, void> {
  for await (const some of bytes) {
    signal.throwIfAborted()
    yield some
    progress.bytes(some.length)
  }
}
