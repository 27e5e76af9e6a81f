import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { CommandContext } from '../../overlay/contract/index.ts'

/** When there are more entries, the older half is removed. */
const ENTRIES_COUNT_MAX = 2_000
/** The share of writes that count the entries. Listing a full directory costs ten times as much as a write. */
const COUNTING_SHARE = 0.02

type State = Pick<CommandContext, 'stateDir'>

/** Returns a note about an earlier submission, or undefined if there is none. */
export function readHistory({ stateDir }: State, key: string): unknown {
  if (stateDir === undefined) return undefined
  try {
    return JSON.parse(readFileSync(join(stateDir, 'history', encodeURIComponent(key)), 'utf8'))
  } catch {
    return undefined
  }
}

/** Stores a private note. Each has its own file, so that concurrent commands do not lose each other's. */
export function writeHistory({ stateDir }: State, key: string, value: unknown): void {
  if (stateDir === undefined) return
  const directory = join(stateDir, 'history')
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 })
    if (Math.random() < COUNTING_SHARE) prune(directory)
    writeFileSync(join(directory, encodeURIComponent(key)), JSON.stringify(value), { mode: 0o600 })
  } catch {
    // Without the note, a rerun uses the grid's copies of the files.
  }
}

function prune(directory: string): void {
  const names = readdirSync(directory)
  if (names.length < ENTRIES_COUNT_MAX) return
  const oldestFirst = names
    .map((name) => join(directory, name))
    .map((file) => ({ file, atMs: statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0 }))
    .toSorted((one, other) => one.atMs - other.atMs)
  for (const { file } of oldestFirst.slice(0, -ENTRIES_COUNT_MAX / 2)) rmSync(file, { force: true })
}
