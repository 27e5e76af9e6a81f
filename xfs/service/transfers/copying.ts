import { randomUUID } from 'node:crypto'
import { RoostError } from '../../../overlay/index.ts'
import { below, safeName, several, TreeWriter, UndecodableNames } from '../../protocol/index.ts'
import type { Site, Thing } from './sites/index.ts'

/** One end of a copy: a site and a path on it. */
export interface Spot {
  readonly site: Site
  readonly path: string
  /** The location as shown in messages. */
  readonly told: string
}

/** Receives the progress of a copy. */
export interface Progress {
  /** Reports the total size of a single-file copy, if it is known. */
  size(bytes: number | undefined): void
  bytes(count: number): void
  file(): void
  /** Reports a special file that was skipped. */
  pass(path: string): void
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
  readonly aside: string
  readonly progress: Progress
  readonly signal: AbortSignal
}

/** Copies a file or a directory tree. Each file is written atomically. */
export async function copy(from: Spot, to: Spot, options: CopyOptions): Promise<void> {
  const { signal, progress, aside, isRecursive, isMove, isForced, isNameDerived } = options
  // Moving a link moves the link itself, and must not empty its target.
  const thing = await from.site.look(from.path, { isLink: isMove })
  if (!thing) throw new RoostError('ENOENT', `${from.told} does not exist`)
  requireOrdinary(thing, from.told)
  if (thing.type === 'directory' && !isRecursive && !isMove)
    throw new RoostError('EISDIR', `${from.told} is a directory`)

  const writer = new TreeWriter(to.site, {
    namedPath: isNameDerived ? undefined : to.path,
    isForced,
    newId: randomUUID,
  })
  const undecodable = new UndecodableNames()
  const copyFile = async (source: string, target: string, { type, mode }: Thing): Promise<void> => {
    if (type === 'link') {
      const linkTarget = await from.site.readLink(source)
      if (linkTarget === undefined) return undecodable.add(source)
      await writer.writeLink(target, linkTarget)
    } else
      await writer.writeFile(target, async (path) => {
        const { sizeBytes, bytes } = await from.site.open(source, signal)
        if (thing.type === 'file') progress.size(sizeBytes)
        await to.site.write(path, counted(bytes, options), { mode: mode & 0o777, sizeBytes, aside, signal })
      })
    if (isMove) await from.site.remove(source, type)
    progress.file()
  }
  const emptied: string[] = []
  let passedCount = 0
  const walk = async function* (
    source: string,
    target: string,
    found: Thing,
  ): AsyncGenerator<() => Promise<void>, void> {
    signal.throwIfAborted()
    if (found.type === 'special') {
      passedCount++
      return progress.pass(source)
    }
    if (found.type !== 'directory') {
      yield () => copyFile(source, target, found)
      return
    }
    await writer.writeDirectory(target, found.mode)
    const passedBefore = passedCount
    for await (const { name, ...child } of from.site.list(source))
      if (child.isUndecodable) undecodable.add(below(source, name))
      else yield* walk(below(source, safeName(name)), below(target, name), child)
    if (isMove && passedCount === passedBefore) emptied.push(source)
  }
  await several(walk(from.path, to.path, thing), to.site.atOnceCount)
  undecodable.requireNone()
  for (const directory of emptied) await from.site.remove(directory, 'directory')
}

/** Throws `EINVAL` if the source or destination of a copy is a special file. */
export function requireOrdinary(thing: Thing | undefined, told: string): void {
  if (thing?.type === 'special') throw new RoostError('EINVAL', `${told} is neither a file nor a directory`)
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
