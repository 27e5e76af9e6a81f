import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { CommandContext } from '../../overlay/contract/index.ts'

/** When there are more entries, the older half is removed. */
const ENTRIES_COUNT_MAX = 2_000

/** Stores each entry in a file of its own, so that concurrent commands do not lose each other's. */
export function historyIn(directoryOf: () => string, countMax = ENTRIES_COUNT_MAX): NonNullable<CommandContext['history']> {
  const fileOf = (key: string): string => join(directoryOf(), `${encodeURIComponent(key)}.json`)
  return {
    get(key) {
      try {
        return JSON.parse(readFileSync(fileOf(key), 'utf8')) as unknown
      } catch {
        return undefined
      }
    },
    set(key, value) {
      try {
        mkdirSync(directoryOf(), { recursive: true, mode: 0o700 })
        prune(directoryOf(), countMax)
        writeFileSync(fileOf(key), JSON.stringify(value), { mode: 0o600 })
      } catch {
        // Commands work without their history.
      }
    },
  }
}

function prune(directory: string, countMax: number): void {
  const names = readdirSync(directory)
  if (names.length < countMax) return
  const oldestFirst = names
    .map((name) => join(directory, name))
    .map((file) => ({ file, atMs: statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0 }))
    .toSorted((one, other) => one.atMs - other.atMs)
  for (const { file } of oldestFirst.slice(0, -countMax / 2)) rmSync(file, { force: true })
}
