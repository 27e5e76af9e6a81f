import { randomUUID } from 'node:crypto'
import { RoostError } from '../../../overlay/index.ts'
import { below, safeName, runConcurrently, TreeWriter, UndecodableNames } from '../../protocol/index.ts'
import type { Site, SiteEntry } from './sites/index.ts'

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
  const copyFile = async (source: string, target: string, { type, mode }: SiteEntry): Promise<void> => {
    if (type === 'link') {
      const linkTarget = await from.site.readLink(source)
      if (linkTarget === undefined) return undecodable.add(source)
      await writer.writeLink(target, linkTarget)
    } else
      await writer.writeFile(target, async (path) => {
        const { sizeBytes, bytes } = await from.site.open(source, signal)
        if (entry.type === 'file') progress.size(sizeBytes)
        await to.site.write(path, counted(bytes, options), { mode: mode & 0o777, sizeBytes, temporaryPath, signal })
      })
    if (isMove) await from.site.remove(source, type)
    progress.file()
  }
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
    await writer.writeDirectory(target, found.mode)
    const skippedBefore = skippedCount
    for await (const { name, ...child } of from.site.list(source))
      if (child.isUndecodable) undecodable.add(below(source, name))
      else yield* walk(below(source, safeName(name)), below(target, name), child)
    if (isMove && skippedCount === skippedBefore) emptied.push(source)
  }
  await runConcurrently(walk(from.path, to.path, entry), to.site.concurrency)
  undecodable.requireNone()
  for (const directory of emptied) await from.site.remove(directory, 'directory')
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
