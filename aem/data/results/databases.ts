import { closeSync, openSync, readSync } from 'node:fs'
import { join } from 'node:path'
import { DATABASE_SUFFIXES, mainFileOf } from '../disk/index.ts'
import type { Destination, LocalFile } from './destination.ts'
import type { ResultEntry } from './entries.ts'

const HEADER = Buffer.from('SQLite format 3\0')

/** One file of a database, as it is here and as a job left it. */
export interface DatabasePart {
  /** Empty for the main file. */
  readonly suffix: string
  readonly local: LocalFile | undefined
  readonly entry: ResultEntry | undefined
}

/** Yields the local SQLite databases that a job has written to, and that have a journal or a log on either side. */
export async function* findDatabases(
  destination: Destination,
  entries: readonly ResultEntry[],
): AsyncGenerator<{ readonly name: string; readonly parts: readonly DatabasePart[] }, void> {
  // The first unit's version takes a name.
  const byName = new Map(entries.toReversed().map((entry) => [entry.name, entry]))
  for (const name of new Set(entries.flatMap((entry) => (entry.type === 'file' ? mainFileOf(entry.name) : [])))) {
    if (!destination.statsOf(name)?.isFile() || !isDatabase(join(destination.root, name))) continue
    const suffixes = DATABASE_SUFFIXES.filter((one) => byName.has(name + one) || destination.statsOf(name + one))
    if (suffixes.length === 0) continue
    const parts: DatabasePart[] = []
    for (const suffix of ['', ...suffixes])
      parts.push({ suffix, local: await destination.inspect(name + suffix), entry: byName.get(name + suffix) })
    yield { name, parts }
  }
}

function isDatabase(path: string): boolean {
  const [fd, head] = [openSync(path, 'r'), Buffer.alloc(HEADER.length)]
  try {
    readSync(fd, head)
    return head.equals(HEADER)
  } finally {
    closeSync(fd)
  }
}
