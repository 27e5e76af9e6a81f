import { decodeEscaped, encodeEscaped } from '../../../lib/common/index.ts'

import { opendirSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'

/** The number of names that are sorted at once. A larger directory is read once for each such page. */
const PAGE_COUNT_MAX = 100_000
/** The number of names read before other work gets a turn. */
const SLICE_COUNT = 10_000

/** Calls `visit` with each name in a local directory, in no particular order. */
export async function scanNames(directory: string, visit: (name: string) => void): Promise<void> {
  const listing = opendirSync(encodeEscaped(directory), { encoding: 'buffer' as BufferEncoding, bufferSize: 256 })
  try {
    for (let count = 1, entry = listing.readSync(); entry; entry = listing.readSync(), count++) {
      visit(decodeEscaped(entry.name as unknown as Buffer))
      if (count % SLICE_COUNT === 0) await setImmediate()
    }
  } finally {
    listing.closeSync()
  }
}

/** Yields the names in a local directory in sorted pages, holding at most two pages in memory. */
export async function* sortedNames(
  directory: string,
  isListed: (name: string) => boolean,
  pageCountMax = PAGE_COUNT_MAX,
): AsyncGenerator<readonly string[], void, void> {
  for (let from: string | undefined = ''; from !== undefined;) {
    const first: string = from
    const page: string[] = []
    let next: string | undefined
    await scanNames(directory, (name) => {
      if (name < first || !isListed(name) || (next !== undefined && name >= next)) return
      if (page.push(name) === 2 * pageCountMax) [next] = page.sort().splice(pageCountMax)
    })
    yield page.sort()
    from = next
  }
}
