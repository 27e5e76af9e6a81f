import type { UnitId } from '../../protocol/index.ts'
import { byName, EntryList, sortEntries } from './entry-list.ts'
import type { ResultEntry, Selection } from './entries.ts'
import { visitResults, type ListedEntry, type ResultSource, type ResultUnit } from './listing.ts'

/** How many entries are handled at a time. They fill the requests that a download has in flight. */
export const LISTING_PAGE_COUNT = 4_000

/** An entry, and the position of its unit. */
type Row = ResultEntry & { readonly unitAt: number }
type Origin = Omit<ListedEntry, 'entry'>

/** The results of many units in compact form, in the order of their names and then of their units. */
export class PagedListing implements Iterable<ListedEntry> {
  /** The names of the directories that are listed as caches. */
  readonly caches: readonly string[]
  readonly #rows: Iterable<Row>
  readonly #origins: readonly Origin[]

  private constructor(rows: Iterable<Row>, origins: readonly Origin[], caches: readonly string[]) {
    this.#rows = rows
    this.#origins = origins
    this.caches = caches
  }

  /** Lists the results of units. Throws if any unit's cannot be listed. */
  static async of(source: ResultSource, units: readonly ResultUnit[], selection: Selection): Promise<PagedListing> {
    const positions = new Map(units.map(({ unitId }, at): [UnitId, number] => [unitId, at]))
    const [rows, caches] = [new EntryList<Row>(), new Set<string>()]
    const { origins, failures } = await visitResults(source, units, selection, (unitId, entry) => {
      const unitAt = positions.get(unitId)
      if (unitAt === undefined) return
      rows.push({ ...entry, unitAt })
      if (entry.type === 'cache') caches.add(entry.name)
    })
    if (failures[0]) throw failures[0].error
    const sorted = await sortEntries(rows, (one, other) => byName(one, other) || one.unitAt - other.unitAt)
    return new PagedListing(await new EntryList<Row>().pushAll(sorted), origins, [...caches])
  }

  *[Symbol.iterator](): Generator<ListedEntry, void, void> {
    for (const row of this.#rows) yield this.#listed(row)
  }

  /** Yields ranges of names, each in the order of its units. All entries with one name are on one page. */
  *pages(): Generator<{ readonly entries: ListedEntry[]; readonly lastName: string }, void, void> {
    const page: Row[] = []
    const take = (): { entries: ListedEntry[]; lastName: string } => {
      const lastName = page.at(-1)!.name
      const rows = page.splice(0).sort((one, other) => one.unitAt - other.unitAt)
      return { entries: rows.map((row) => this.#listed(row)), lastName }
    }
    for (const row of this.#rows) {
      if (page.length >= LISTING_PAGE_COUNT && row.name !== page.at(-1)!.name) yield take()
      page.push(row)
    }
    if (page.length > 0) yield take()
  }

  #listed({ unitAt, ...entry }: Row): ListedEntry {
    return { ...this.#origins[unitAt]!, entry }
  }
}
