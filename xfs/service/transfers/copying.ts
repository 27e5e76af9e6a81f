import { randomUUID } from 'node:crypto'
import { RoostError } from '../../../overlay/index.ts'
import { below, safeName, several, TreeWriter, UndecodableNames } from '../../protocol/index.ts'
import type { Site, Thing } from './sites/index.ts'

/** A path, and where it is one. */
export interface Spot {
  readonly site: Site
  readonly path: string
  /** As people are told of it. */
  readonly told: string
}

/** What hears how far a copy is. */
export interface Progress {
  /** Of a file that is copied alone, where it is known. */
  size(bytes: number | undefined): void
  bytes(count: number): void
  file(): void
  /** A special file in a directory is not copied. */
  pass(path: string): void
}

export interface CopyOptions {
  readonly isRecursive: boolean
  /** Each file is removed once its copy is whole, and at the end the directories in which nothing stays. */
  readonly isMove: boolean
  /** Lets a file or link replace a directory that is not empty. */
  readonly isForced: boolean
  /** Whether the destination's name was taken from the source. If so, a link with that name is replaced. */
  readonly isNameDerived: boolean
  /** In the place that is written. */
  readonly aside: string
  readonly progress: Progress
  readonly signal: AbortSignal
}

/** Copies a file; or a directory with all that is in it, each file of which is there whole or not at all. */
export async function copy(from: Spot, to: Spot, options: CopyOptions): Promise<void> {
  const { signal, progress, aside, isRecursive, isMove, isForced, isNameDerived } = options
  // Who moves a link does not mean to empty what it leads to.
  const thing = await from.site.look(from.path, { isLink: isMove })
  if (!thing) throw new RoostError('ENOENT', `${from.told} is not there`)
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

/** `EINVAL` for a special file that is named as an end of a copy. */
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
