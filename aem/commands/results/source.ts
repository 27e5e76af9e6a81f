import type { CommandContext } from '../../../overlay/contract/index.ts'
import {
  listResults,
  type ListedEntry,
  type Listing,
  type ListLine,
  type ResultSource,
  type Selection,
} from '../../data/results/index.ts'
import { isJobId } from '../../protocol/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { chunksOf, linesOf, readingHeaders, requestJson } from '../../client/index.ts'
import { resumingReads } from './resumed-files.ts'

/** Tells the grid that the user has an ended job's results, which then need no second holder and no notice of expiry. */
export async function reportFetched(
  context: CommandContext,
  { id, hasEnded, missingCount }: ResultPlan,
): Promise<void> {
  if (!hasEnded || missingCount !== undefined || !isJobId(id)) return
  const init = { method: 'POST', headers: await readingHeaders(context, id) }
  // Results that do not count as fetched are only kept more carefully.
  await requestJson(context, `/jobs/${id}/results/fetched`, init).catch(() => {})
}

/** Like `reportFetched`, after a fetch of `selection`, unless the job has written a file or link that this leaves out. */
export async function reportIfAllFetched(
  context: CommandContext,
  plan: ResultPlan,
  selection: Selection,
): Promise<void> {
  if (selection.outputs && plan.hasEnded) {
    const list = (wanted: Selection): Promise<Listing> =>
      listResults(resultSource(context, plan.id), plan.units, wanted)
    const [all, selected] = await Promise.all([list({}), list(selection)])
    const keyOf = ({ entry, unit }: ListedEntry): string => `${unit.unitId} ${entry.name}`
    const fetched = new Set(selected.entries.map(keyOf))
    const isLeft = (one: ListedEntry): boolean => ['file', 'link'].includes(one.entry.type) && !fetched.has(keyOf(one))
    if (all.failures.length > 0 || all.entries.some(isLeft)) return
  }
  await reportFetched(context, plan)
}

/** Reads a job's results through the daemon. */
export function resultSource(context: CommandContext, id: string): ResultSource {
  const post = async function* (route: string, request: object): AsyncGenerator<Uint8Array, void, void> {
    const headers = { ...(await readingHeaders(context, id)), 'content-type': 'application/json' }
    const init = { method: 'POST', headers, body: JSON.stringify(request) }
    yield* chunksOf(await context.fetch(`http://roost/aem/jobs/${id}/results/${route}`, init)) ?? []
  }
  return {
    async *list(request) {
      for await (const text of linesOf(post('list', request))) yield JSON.parse(text) as ListLine
    },
    read: resumingReads(context, (request) => post('files', request)),
  }
}
