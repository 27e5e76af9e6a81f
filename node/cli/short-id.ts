/** The prefix shared by all Ed25519 peer ids (the identity multihash header). */
const COMMON_PREFIX = '12D3KooW'

const CHARS_MIN = 6

/**
 * Maps each id to its shortest unique prefix, with at least 6 characters after the common prefix. Commands accept any
 * unique prefix.
 */
export function shortIds(ids: readonly string[]): Map<string, string> {
  const sorted = [...new Set(ids)].toSorted()
  const short = new Map<string, string>()
  for (const [index, id] of sorted.entries()) {
    const base = id.startsWith(COMMON_PREFIX) ? COMMON_PREFIX.length : 0
    const shared = Math.max(sharedChars(id, sorted[index - 1]), sharedChars(id, sorted[index + 1]))
    short.set(id, id.slice(0, Math.max(base + CHARS_MIN, shared + 1)))
  }
  return short
}

function sharedChars(a: string, b: string | undefined): number {
  let count = 0
  while (b !== undefined && count < a.length && a[count] === b[count]) count++
  return count
}
