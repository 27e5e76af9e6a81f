import type { RosterEntry } from './statement.ts'

/** Stored statements, indexed by id and by log. Every statement comes after its predecessors. */
export class Logs {
  /** All entries in order of arrival. */
  readonly all: RosterEntry[] = []
  readonly #byId = new Map<string, RosterEntry>()
  readonly #byLog = new Map<string, RosterEntry[]>()

  add(entry: RosterEntry): void {
    this.all.push(entry)
    this.#byId.set(entry.id, entry)
    const log = this.#byLog.get(entry.log)
    if (log) log.push(entry)
    else this.#byLog.set(entry.log, [entry])
  }

  get(id: string): RosterEntry | undefined {
    return this.#byId.get(id)
  }

  /** Returns a log in order of arrival. With `heads`, returns only those statements and their predecessors. */
  read(log: string, heads?: readonly string[]): readonly RosterEntry[] {
    const entries = this.#byLog.get(log) ?? []
    if (heads === undefined) return entries
    const kept = new Set(heads)
    for (const { id, statement } of entries.toReversed())
      if (kept.has(id)) for (const before of statement.after) kept.add(before)
    return entries.filter(({ id }) => kept.has(id))
  }
}

/** Returns the ids of the entries that no other one follows, longest chain first. */
export function headsOf(entries: readonly RosterEntry[]): string[] {
  const followed = new Set(entries.flatMap(({ statement }) => statement.after))
  return inLogOrder(entries.filter(({ id }) => !followed.has(id)))
    .map(({ id }) => id)
    .reverse()
}

/** Sorts entries into an order that respects the hash chain and does not depend on their arrival. */
export function inLogOrder(entries: readonly RosterEntry[]): RosterEntry[] {
  return entries.toSorted((one, other) => one.depth - other.depth || (one.id < other.id ? -1 : 1))
}
