/**
 * S3 sorts keys by their UTF-8 bytes, whereas a directory is sorted by the UTF-16 units of its names. The two differ
 * in two ways:
 *
 * - the directory `a` stands for keys that start with `a/`, so it comes after `a.txt`;
 * - surrogates, which encode the highest code points, are not the highest units.
 *
 * This file corrects both while reading the directory, so a page costs the same in a directory of any size.
 */

type Entry = readonly [name: string, inode: number]

export interface SortedDirectory {
  get(name: string): number | undefined
  /** Yields the entries after a name, in UTF-16 order. */
  after(name: string): Iterable<Entry>
  isDirectory(inode: number): boolean
}

/** The ranges of UTF-16 units, in the order of the code points that they encode. */
const BANDS = [
  [0, 0xd800],
  [0xe000, 0x10000],
  [0xd800, 0xe000],
] as const
/** Sorts after the rest of any name in UTF-16 order. */
const LAST_SUFFIX = '\uffff'.repeat(128)

/** Compares two keys in the order of their UTF-8 bytes. */
export function compareKeys(one: string, other: string): number {
  for (let at = 0; at < one.length && at < other.length; at++)
    if (one[at] !== other[at]) return rankOf(one.charCodeAt(at)) - rankOf(other.charCodeAt(at))
  return one.length - other.length
}

/** Returns a position that is after all keys with this prefix, and before all later keys. It is not valid Unicode. */
export function afterPrefix(prefix: string): string {
  return `${prefix}\udfff`
}

/**
 * Yields the entries that can have keys from `from` on, in key order. The names of directories end with a slash.
 * `from` is relative to the directory.
 */
export function* entriesInKeyOrder(directory: SortedDirectory, from: string): Generator<Entry, void, void> {
  const start = from.slice(0, from.indexOf('/') + 1 || undefined)
  // Directories whose turn has not come. Each name is a prefix of the next, and the last one is due first.
  const waiting: Entry[] = []
  for (let length = 1; length < start.length; length++) {
    const inode = start.charAt(length) <= '/' ? directory.get(start.slice(0, length)) : undefined
    if (inode !== undefined && directory.isDirectory(inode)) waiting.push([`${start.slice(0, length)}/`, inode])
  }
  for (const [name, inode] of namesFrom(directory, start)) {
    for (let due = waiting.at(-1); due && compareKeys(due[0], name) < 0; due = waiting.at(-1)) {
      waiting.pop()
      yield due
    }
    if (directory.isDirectory(inode)) waiting.push([`${name}/`, inode])
    else yield [name, inode]
  }
  yield* waiting.reverse()
}

/** Yields the names from `start` on in code point order: its extensions, then those of ever shorter prefixes. */
function* namesFrom(directory: SortedDirectory, start: string): Generator<Entry, void, void> {
  const inode = directory.get(start)
  if (inode !== undefined) yield [start, inode]
  yield* extensionsOf(directory, start, 0)
  for (let length = start.length - 1; length >= 0; length--)
    yield* extensionsOf(directory, start.slice(0, length), rankOf(start.charCodeAt(length)) + 1)
}

/** Yields, in code point order, the names that continue `prefix` with a unit of at least this rank. */
function* extensionsOf(directory: SortedDirectory, prefix: string, rankMin: number): Generator<Entry, void, void> {
  for (const [low, high] of BANDS) {
    const unit = low + Math.max(0, rankMin - rankOf(low))
    if (unit >= high) continue
    let after: string | undefined = unit === 0 ? prefix : prefix + String.fromCharCode(unit - 1) + LAST_SUFFIX
    while (after !== undefined) {
      const entries = directory.after(after)
      after = undefined
      for (const entry of entries) {
        const [name] = entry
        if (!name.startsWith(prefix) || name.charCodeAt(prefix.length) >= high) break
        const surrogateAt = name.slice(prefix.length + 1).search(/[\ud800-\udbff]/)
        if (surrogateAt < 0) {
          yield entry
          continue
        }
        // The two orders differ among the remaining names that share the part before the surrogate.
        const shared = name.slice(0, prefix.length + 1 + surrogateAt)
        yield* extensionsOf(directory, shared, rankOf(0xe000))
        after = shared + LAST_SUFFIX
        break
      }
    }
  }
}

/** Returns a unit's position in the order of `BANDS`. */
function rankOf(unit: number): number {
  return unit < 0xd800 ? unit : unit < 0xe000 ? unit + 0x2000 : unit - 0x800
}
