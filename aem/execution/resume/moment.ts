import { closeSync, fstatSync, lstatSync, type Stats } from 'node:fs'
import { join } from 'node:path'
import { TimeSlice } from '../../data/folders/index.ts'
import type { ResultEntry } from '../../data/results/index.ts'
import { CLOCK_TICK_MS, openWithin } from '../results/index.ts'

/**
 * Finds the state of a running unit's files at one moment, without stopping the unit. This is the double collect of
 * atomic snapshots: an entry that is the same in two listings was so at every moment between them. Listings are slow, so
 * the files that are known to be busy are opened at that moment instead, which outlasts a rename and fixes a log's size.
 */

/** How many busy files are held open. Opening them blocks the event loop. */
const BUSY_COUNT_MAX = 256

export interface Change {
  /** The path in a snapshot. */
  readonly path: string
  /** The directory to which the entry's name is relative. */
  readonly root: string
  readonly entry: ResultEntry
  /** A busy file as it was at the moment. */
  readonly held?: { readonly fd: number; readonly stats: Stats }
}

export interface Moment {
  readonly changes: readonly Change[]
  /** The entries whose state at the moment is unknown. If there are any, `changes` is not from one moment. */
  readonly moved: readonly Change[]
}

/** Calls `use` with the changes at one moment. `busy` has the entries that moved in earlier tries, the latest last. */
export async function atOneMoment<Result>(
  list: () => Promise<readonly Change[]>,
  busy: readonly Change[],
  use: (moment: Moment) => Promise<Result>,
): Promise<Result> {
  const before = byPath(await list())
  const watched = byPath(busy.filter(({ entry }) => entry.type === 'file').slice(-BUSY_COUNT_MAX))
  const fromMs = Date.now()
  const held = [...watched.values()].flatMap((change) => hold(change) ?? [])
  try {
    const heldByPath = byPath(held)
    const moved = [...watched.values()].filter((change) => !isAsHeld(change, heldByPath.get(change.path)))
    const untilMs = Date.now()
    const after = byPath(await list())
    const changes: Change[] = []
    const slice = new TimeSlice()
    for (const change of after.values()) {
      if (slice.isOver) await slice.next()
      const { path, entry } = change
      if (heldByPath.has(path) || (watched.has(path) && isNewFile(entry))) continue
      const first = before.get(path)
      const verdict = first ? compare(first.entry, entry) : dateAddition(change, fromMs, untilMs)
      if (verdict === 'present') changes.push(change)
      if (verdict === 'unknown') moved.push(change)
    }
    for (const [path, change] of before)
      if (!after.has(path) && !(watched.has(path) && change.entry.type === 'file')) moved.push(change)
    return await use({ changes: [...changes, ...held], moved })
  } finally {
    for (const change of held) closeSync(change.held!.fd)
  }
}

type Verdict = 'present' | 'absent' | 'unknown'

function compare(first: ResultEntry, second: ResultEntry): Verdict {
  return JSON.stringify(first) === JSON.stringify(second) ? 'present' : 'unknown'
}

/** Decides by its times whether an entry that only the second listing has was there at the moment. */
function dateAddition(change: Change, fromMs: number, untilMs: number): Verdict {
  const { entry } = change
  const stats = statsOf(change)
  if (!stats) return 'unknown'
  if (stats.birthtimeMs > untilMs + 1 && !('base' in entry)) return 'absent'
  const changedMs = entry.type === 'directory' ? stats.birthtimeMs || stats.ctimeMs : stats.ctimeMs
  return changedMs + CLOCK_TICK_MS < fromMs ? 'present' : 'unknown'
}

function isNewFile(entry: ResultEntry): boolean {
  return entry.type === 'file' && !entry.base
}

function hold(change: Change): Change | undefined {
  try {
    const fd = openWithin(change.root, change.entry.name)
    return { ...change, held: { fd, stats: fstatSync(fd) } }
  } catch {
    // `isAsHeld` checks that it is gone.
    return undefined
  }
}

function isAsHeld(change: Change, opened: Change | undefined): boolean {
  const [then, now] = [opened?.held?.stats, statsOf(change)]
  return then?.ino === now?.ino && then?.size === now?.size && then?.mtimeMs === now?.mtimeMs
}

export function statsOf({ root, entry }: Change): Stats | undefined {
  try {
    return lstatSync(join(root, entry.name))
  } catch {
    // It is gone, or its directory is.
    return undefined
  }
}

function byPath(changes: readonly Change[]): Map<string, Change> {
  return new Map(changes.map((change) => [change.path, change]))
}
