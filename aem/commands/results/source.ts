import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { ListLine, ResultSource } from '../../data/results/index.ts'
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
