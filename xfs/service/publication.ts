import { posix } from 'node:path'
import type { Publishing } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError, temporaryPrefixOf } from '../../overlay/index.ts'
import { modelOf, posixError, type Entry, type FileWriter, type VolumeSession } from '../protocol/index.ts'

/** The extended attribute that records the attempt number and publisher of a published directory. */
const PUBLISHED_ATTRIBUTE = 'roost.published'
/**
 * The maximum number of attempts to replace the directory. Only a concurrent publisher of the same directory causes
 * retries.
 */
const TRIES_COUNT_MAX = 5
/** How many attempts back a publisher looks for leftovers. Each costs up to three queries. */
const ATTEMPTS_COUNT_MAX = 100
/** Marks a replaced directory until it is deleted. */
const FORMER_SUFFIX = '.former'

/**
 * Publishes a directory atomically. The files are written to a hidden sibling, which is then renamed. A rename cannot
 * replace a directory that is not empty, so a later attempt first moves the old one away. It then checks again what it
 * moved, and moves it back if it was not entitled to replace it.
 */
export async function publish(volume: VolumeSession, writer: FileWriter, publishing: Publishing): Promise<void> {
  const { directory, by, turn } = publishing
  const parent = posix.dirname(directory)
  const before = await published(volume, directory)
  if (before && before.by === by && before.turn === turn) return
  requireReplaceable(before, publishing)
  await makeDirectories(volume, parent)
  const prefix = `${volume.grantId === undefined ? '.' : temporaryPrefixOf(volume.grantId)}${by}.`
  // A job may not list the parent, so it tries the name of each attempt, starting with its own.
  const attempts = Array.from({ length: Math.min(Math.max(turn, 1), ATTEMPTS_COUNT_MAX) }, (_, age) =>
    posix.join(parent, `${prefix}${turn - age}`),
  )
  const temporaryPath = attempts[0]!
  try {
    // Remove anything left over from a crash.
    await removeAll(volume, temporaryPath)
    const replaced = before ? directory : await movedAway(volume, attempts)
    const old = replaced === undefined ? undefined : await lookup(volume, replaced)
    const access = old && { mode: old.mode | 0o700, like: modelOf(old, volume.name) ?? { volume: volume.name } }
    await makeDirectory(volume, temporaryPath, access)
    await write(volume, writer, { ...publishing, directory: temporaryPath })
    await swapIn(volume, temporaryPath, publishing)
  } catch (thrown) {
    await removeAll(volume, temporaryPath).catch(() => {})
    throw thrown
  }
  await removeEarlier(volume, attempts).catch(() => {})
}

interface Published {
  /** The publisher. Absent if the entry was not created by publishing. */
  readonly by?: string
  readonly turn: number
  readonly isEmpty: boolean
}

/** Returns the publication state of a path, or undefined if the path does not exist. */
async function published(volume: VolumeSession, path: string): Promise<Published | undefined> {
  const entry = await lookup(volume, path)
  if (!entry) return undefined
  if (entry.type !== 'directory') return { turn: 0, isEmpty: false }
  const mark = new TextDecoder().decode(entry.attributes?.[PUBLISHED_ATTRIBUTE])
  const [, turn, by] = /^(\d{1,15}) (.+)$/.exec(mark) ?? []
  const { entries } = await volume.query('entries', { type: 'list', place: { path }, after: '' })
  return { turn: Number(turn ?? 0), isEmpty: entries.length === 0, ...(by !== undefined && { by }) }
}

function requireReplaceable(there: Published | undefined, { directory, by, turn }: Publishing): void {
  if (!there || (there.isEmpty && there.by === undefined)) return
  if (there.by !== by) throw posixError('EEXIST', directory)
  if (there.turn > turn) throw posixError('ESTALE', directory, 'a later attempt has already published this directory')
}

/** Returns the published directory that an attempt moved away just before it crashed, if any. */
async function movedAway(volume: VolumeSession, attempts: readonly string[]): Promise<string | undefined> {
  for (const path of attempts) if (await lookup(volume, path + FORMER_SUFFIX)) return path + FORMER_SUFFIX
  return undefined
}

async function write(volume: VolumeSession, writer: FileWriter, publishing: Publishing): Promise<void> {
  const { directory, by, turn, files, signal } = publishing
  const made = new Set<string>()
  for await (const { name, mode, directoryModes, bytes } of files) {
    signal.throwIfAborted()
    let parent = directory
    for (const [depth, step] of name.split('/').slice(0, -1).entries()) {
      parent = posix.join(parent, step)
      if (!made.has(parent)) await makeDirectory(volume, parent, { mode: directoryModes?.[depth] ?? 0o755 })
      made.add(parent)
    }
    await writer.write(volume, posix.join(directory, name), bytes, { mode, signal })
  }
  const mark = new TextEncoder().encode(`${turn} ${by}`)
  await volume.execute('entry', {
    type: 'set',
    place: { path: directory },
    attributes: { [PUBLISHED_ATTRIBUTE]: mark },
  })
}

async function swapIn(volume: VolumeSession, temporaryPath: string, publishing: Publishing): Promise<void> {
  const { directory, signal } = publishing
  const former = temporaryPath + FORMER_SUFFIX
  // Stopping later could leave the old directory moved away, and nothing in its place.
  signal.throwIfAborted()
  for (let triesCount = 1; ; triesCount++) {
    try {
      return await rename(volume, temporaryPath, directory)
    } catch (thrown) {
      if (!['ENOTEMPTY', 'ENOTDIR', 'EEXIST'].includes(asRoostError(thrown).code) || triesCount === TRIES_COUNT_MAX)
        throw thrown
    }
    requireReplaceable(await published(volume, directory), publishing)
    await removeAll(volume, former)
    await rename(volume, directory, former).catch(unlessAbsent)
    try {
      requireReplaceable(await published(volume, former), publishing)
    } catch (thrown) {
      await rename(volume, former, directory)
      throw thrown
    }
  }
}

/** Removes the replaced directory and the leftovers of earlier, unfinished attempts. */
async function removeEarlier(volume: VolumeSession, attempts: readonly string[]): Promise<void> {
  for (const path of attempts) for (const suffix of ['', FORMER_SUFFIX]) await removeAll(volume, path + suffix)
}

async function removeAll(volume: VolumeSession, path: string): Promise<void> {
  const type = (await lookup(volume, path))?.type
  if (type === undefined) return
  for (let isComplete = type !== 'directory'; !isComplete;) {
    const page = await volume.query('entries', { type: 'list', place: { path }, after: '' })
    for (const { name } of page.entries) await removeAll(volume, posix.join(path, name))
    isComplete = page.isWhole
  }
  await volume
    .execute('done', { type: 'remove', place: { path }, isDirectory: type === 'directory' })
    .catch(unlessAbsent)
}

async function lookup(volume: VolumeSession, path: string): Promise<Entry | undefined> {
  try {
    return (await volume.query('entry', { type: 'look', place: { path }, isLink: true })).entry
  } catch (thrown) {
    return unlessAbsent(thrown)
  }
}

async function rename(volume: VolumeSession, from: string, to: string): Promise<void> {
  await volume.execute('entry', { type: 'rename', from: { path: from }, to: { path: to } })
}

export async function makeDirectories(volume: VolumeSession, path: string): Promise<void> {
  if (path === '/' || (await lookup(volume, path))) return
  await makeDirectories(volume, posix.dirname(path))
  await makeDirectory(volume, path)
}

/** Creates a directory, unless another publisher has just done so. */
async function makeDirectory(
  volume: VolumeSession,
  path: string,
  access?: { readonly mode: number; readonly like?: NonNullable<ReturnType<typeof modelOf>> },
): Promise<void> {
  await volume
    .execute('entry', { type: 'make-directory', place: { path }, mode: 0o755, ...access })
    .catch((thrown: unknown) => {
      if (asRoostError(thrown).code !== 'EEXIST') throw thrown
    })
}

function unlessAbsent(thrown: unknown): undefined {
  if (!(thrown instanceof RoostError) || thrown.code !== 'ENOENT') throw thrown
  return undefined
}
