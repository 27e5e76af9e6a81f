import type { Host } from '../../overlay/contract/index.ts'
import { asksForLive, findMisfit, largeEnough, requirementOf, type JobDescription } from '../protocol/index.ts'

/** How long to search the rest of a large grid. A submission waits this long at most, and then gets no warning. */
const SEARCH_MS = 1_000
/** Extra nodes to search for, since a search is less exact than the check and knows nothing of `spread` and `pack`. */
const SPARE_COUNT = 16

/**
 * Explains why the grid could not run a job even if it were idle. Resolves to undefined if it could, or if that is
 * uncertain. No request is sent if the nodes that this daemon knows are enough.
 */
export async function checkFit(
  description: JobDescription,
  { nodes, runtime }: Pick<Host, 'nodes' | 'runtime'>,
): Promise<string | undefined> {
  const known = nodes.list().filter(({ state }) => state !== 'left')
  if (findMisfit(description, known, runtime) === undefined) return undefined
  const query = { where: largeEnough(requirementOf(description), description), count: description.nodes + SPARE_COUNT }
  const except = new Set(known.map(({ id }) => id))
  const found = await nodes.find(query, { timeoutMs: SEARCH_MS, except }).catch(() => undefined)
  if (!found?.explanation.complete) return undefined
  const { silentCount, unfitCount } = found.explanation
  if (silentCount > 0 || (unfitCount > 0 && asksForLive(description))) return undefined
  return findMisfit(description, [...known, ...found.candidates], runtime)
}
