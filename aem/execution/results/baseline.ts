import { chmodSync, existsSync, lstatSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { open, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { mapDiskError, writeFileAtomicSync } from '../../../lib/common/disk/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { walk, WHOLE, type Found } from './sandbox-walk.ts'

/**
 * A baseline records what a unit started with: each file's contents, and the attributes that show whether it has changed.
 * It is a file in the unit's directory. Amendments are lines in a second file, so that a few changes do not cost a whole baseline.
 */

/** The name and size limit of the baseline inside a checkpoint. */
const CARRIED_NAME = '.roost-baseline'
const CARRIED_BYTES_MAX = 128 * 1024 ** 2

const [BASELINE, AMENDMENTS] = ['baseline', 'baseline-amendments']
/** Has a line with the name and SHA-256 of each file that came from an earlier job. */
const INHERITED = 'baseline-inherited'
/** The shim creates this just before it runs the command. */
const CLAIM = 'claim'
/** How much of a baseline is encoded before it is written. */
const PIECE_CHARS = 64 * 1024

/** The resolution of file times on Linux, at worst. */
export const CLOCK_TICK_MS = 10

/** `content` is a link's target, or a file's `contentIdOf` if that is known. */
export type Stamp = readonly [bytes: number, mtimeMs: number, mode: number, inode: number, content?: string]
/** Returns the `contentIdOf` an input file, if it is known. */
export type ContentLookup = (name: string) => string | undefined
const MODE_AT = 2
/** The position of the inode in a stamp. It is 0 if the file has moved to another node. */
export const INODE_AT = 3
export type Sandbox = Pick<UnitDirectory, 'path' | 'work'>

/** Without `isPresent`, an amendment applies only to a name that the baseline has. */
export type Amendment = readonly [name: string, stamp: Stamp, isPresent?: boolean]

/** Records the state of a sandbox whose inputs are in place. */
export function recordBaseline(sandbox: Sandbox, contentOf: ContentLookup = () => undefined): Promise<void> {
  return storeBaseline(sandbox, stampsIn(sandbox.work, contentOf))
}

function* stampsIn(work: string, contentOf: ContentLookup): Generator<Amendment, void, void> {
  for (const found of walk(work, WHOLE)) if (!('problem' in found)) yield [found.name, stampOf(found, contentOf)]
}

/** Records the contents of files that earlier jobs' results have put into a sandbox. Later ones take precedence. */
export function recordInherited({ path }: Sandbox, files: readonly (readonly [name: string, sha256: string])[]): void {
  writePiece(join(path, INHERITED), files.map((file) => `${JSON.stringify(file)}\n`).join(''), 'a')
}

export async function loadInherited(path: string): Promise<Map<string, string>> {
  return new Map((await readLines(join(path, INHERITED))).map((line) => JSON.parse(line) as [string, string]))
}

/** Replaces a sandbox's baseline with these stamps. */
export async function storeBaseline(sandbox: Sandbox, stamps: Iterable<Amendment>): Promise<void> {
  removeBaseline(sandbox)
  const [file, partial] = [join(sandbox.path, BASELINE), join(sandbox.path, `${BASELINE}.part`)]
  const count = await writeStamps(partial, stamps, 'w', (json, at) => (at === 0 ? '[' : ',') + json)
  if (count === 0) return
  writePiece(partial, ']', 'a')
  renameSync(partial, file)
  await awaitNextTick(file)
}

/** Updates the baseline for inputs that were written or removed since, without rewriting it. Returns their number. */
export async function amendBaseline({ path }: Sandbox, amendments: Iterable<Amendment>): Promise<number> {
  const count = await writeStamps(join(path, AMENDMENTS), amendments, 'a', (json) => `${json}\n`)
  if (count > 0) await awaitNextTick(join(path, AMENDMENTS))
  return count
}

/** Waits until the file system's clock has passed a file's time. A write within the same tick could leave an input's times unchanged. */
async function awaitNextTick(file: string): Promise<void> {
  const { mtimeMs } = lstatSync(file)
  for (let waitedMs = 0; waitedMs < CLOCK_TICK_MS; waitedMs++) {
    chmodSync(file, 0o600)
    if (lstatSync(file).ctimeMs > mtimeMs) return
    await setTimeout(1)
  }
}

/** Writes stamps in pieces, and returns their number. Without any, it creates no file. */
async function writeStamps(
  file: string,
  stamps: Iterable<Amendment>,
  firstFlag: 'w' | 'a',
  frame: (json: string, at: number) => string,
): Promise<number> {
  const slice = new TimeSlice()
  let [piece, flag, count] = ['', firstFlag, 0]
  const flush = (): void => {
    writePiece(file, piece, flag)
    ;[piece, flag] = ['', 'a']
  }
  for (const row of stamps) {
    piece += frame(JSON.stringify(row), count)
    count += 1
    if (piece.length >= PIECE_CHARS) flush()
    if (slice.isOver) await slice.next()
  }
  if (piece !== '') flush()
  return count
}

function writePiece(file: string, piece: string, flag: 'w' | 'a'): void {
  try {
    writeFileSync(file, piece, { flag, mode: 0o600 })
  } catch (thrown) {
    throw mapDiskError(thrown, file)
  }
}

export async function loadBaseline(path: string): Promise<Map<string, Stamp>> {
  const stamps = new Map(await loadJson<[string, Stamp][]>(join(path, BASELINE)))
  for (const line of await readLines(join(path, AMENDMENTS))) {
    const [name, stamp, isPresent = stamps.has(name)] = JSON.parse(line) as Amendment
    if (isPresent) stamps.set(name, stamp)
    else stamps.delete(name)
  }
  for (const [name, sha256] of await loadInherited(path)) {
    const stamp = stamps.get(name)
    if (stamp && isFile(stamp)) stamps.set(name, [stamp[0], stamp[1], stamp[2], stamp[3], sha256])
  }
  return stamps
}

/** Moves a baseline along with the files that it describes. The unit that loses it must be sealed. */
export function moveBaseline(from: Sandbox, to: Sandbox): void {
  for (const name of [AMENDMENTS, BASELINE])
    if (existsSync(join(from.path, name))) renameSync(join(from.path, name), join(to.path, name))
}

export function removeBaseline({ path }: Sandbox): void {
  for (const name of [BASELINE, AMENDMENTS]) rmSync(join(path, name), { force: true })
}

/** Returns whether a unit started with files that `sealResults` has to tell from its results. */
export function hasBaseline({ path }: Sandbox): boolean {
  return existsSync(join(path, BASELINE))
}

/**
 * Returns a test for whether a file's inode has changed since the unit started, which shows a rewrite that kept the
 * size and time. Both times come from the file system's clock. A runner records and amends its baseline after it has started.
 */
export function touchTestOf({ path }: Sandbox): (found: Found) => boolean {
  const startedMs = Math.max(timeOf(path, CLAIM) ?? Infinity, baselineTimeOf({ path }))
  return ({ stats }) => stats.isFile() && stats.ctimeMs > startedMs
}

/** Returns when a baseline was last recorded or amended. A file that is written afterwards has a later change time. */
export function baselineTimeOf({ path }: Pick<Sandbox, 'path'>): number {
  return Math.max(timeOf(path, BASELINE) ?? 0, timeOf(path, AMENDMENTS) ?? 0)
}

function timeOf(path: string, name: string): number | undefined {
  return lstatSync(join(path, name), { throwIfNoEntry: false })?.mtimeMs
}

/** Returns whether a touched file counts as rewritten, whatever its contents. A new hard link explains the touch. */
export function mayBeRewritten({ stats }: Found): boolean {
  return stats.nlink === 1
}

/** Frees the space that the baseline of a sealed unit takes. */
export function discardBaseline(sandbox: Sandbox): void {
  if (!existsSync(join(sandbox.path, 'results'))) return
  removeBaseline(sandbox)
  rmSync(join(sandbox.path, INHERITED), { force: true })
}

/** Puts the baseline into the sandbox while `pack` runs, so that a checkpoint still tells inputs from results. */
export async function withBaselineInside<Result>(
  { path, work }: Sandbox,
  pack: () => Promise<Result>,
): Promise<Result> {
  const stamps = await loadBaseline(path)
  await spoilRewritten({ path, work }, stamps)
  const carried = join(work, CARRIED_NAME)
  await rm(carried, { force: true })
  const file = await open(carried, 'wx')
  try {
    // A checkpoint has only what the unit's user may read.
    await file.chmod(0o644)
    await file.writeFile(JSON.stringify([...stamps]))
    return await pack()
  } finally {
    await file.close()
    await rm(carried, { force: true })
  }
}

/** Makes the stamps of rewritten files match no file, because a checkpoint does not keep change times. */
async function spoilRewritten(sandbox: Sandbox, stamps: Map<string, Stamp>): Promise<void> {
  const [isTouched, slice] = [touchTestOf(sandbox), new TimeSlice()]
  for (const found of walk(sandbox.work, WHOLE)) {
    const stamp = stamps.get(found.name)
    if (stamp && isFile(stamp) && !('problem' in found) && isTouched(found) && mayBeRewritten(found))
      stamps.set(found.name, stamp.with(MODE_AT, 0).with(INODE_AT, 0) as unknown as Stamp)
    if (slice.isOver) await slice.next()
  }
}

/** Takes the baseline out of a restored sandbox. Without one, all of its files count as results. */
export async function restoreBaseline({ path, work }: Sandbox): Promise<void> {
  const carried = join(work, CARRIED_NAME)
  const stats = lstatSync(carried, { throwIfNoEntry: false })
  if (!stats?.isFile() || stats.size > CARRIED_BYTES_MAX) return
  const stamps = (await loadJson<[string, Stamp][]>(carried)) ?? []
  rmSync(carried)
  storeJson(
    join(path, BASELINE),
    stamps.map(([name, stamp]) => [name, stamp.with(INODE_AT, 0)]),
  )
}

export function stampOf({ name, stats, target }: Found, contentOf?: ContentLookup): Stamp {
  const { size, mtimeMs, mode, ino } = stats
  const content = stats.isFile() ? contentOf?.(name) : target
  return content === undefined ? [size, mtimeMs, mode, ino] : [size, mtimeMs, mode, ino, content]
}

export function isLink([, , mode]: Stamp): boolean {
  return (mode & 0o170000) === 0o120000
}

export function isDirectory([, , mode]: Stamp): boolean {
  return (mode & 0o170000) === 0o040000
}

function isFile([, , mode]: Stamp): boolean {
  return (mode & 0o170000) === 0o100000
}

export function storeJson(file: string, value: unknown): void {
  writeFileAtomicSync(file, JSON.stringify(value), { sync: false })
}

export async function loadJson<Value>(file: string): Promise<Value | undefined> {
  const text = await readIfPresent(file)
  return text === undefined ? undefined : (JSON.parse(text) as Value)
}

async function readLines(file: string): Promise<string[]> {
  return (await readIfPresent(file))?.split('\n').slice(0, -1) ?? []
}

async function readIfPresent(file: string): Promise<string | undefined> {
  if (!existsSync(file)) return undefined
  // A baseline goes away when its unit is sealed.
  return readFile(file, 'utf8').catch((thrown: NodeJS.ErrnoException) => {
    if (thrown.code === 'ENOENT') return undefined
    throw thrown
  })
}
