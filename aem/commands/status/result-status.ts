import { durationText, timeText } from '../../../lib/terminal/index.ts'
import { EXPIRY_NOTICE_MS, hasUnfetchedResults } from '../../protocol/index.ts'
import type { JobList, JobSummary } from '../../service/index.ts'
import { shortId, type Names } from '../../client/index.ts'

type ResultStatus = NonNullable<JobSummary['results']>

/** Says in a few words what threatens a job's results. It is empty if nothing does. */
export function riskText(status: ResultStatus | undefined): string {
  if (!status) return ''
  const { lostCount, singleCount, hasFiles, isFetched, expiresAtMs = Infinity } = status
  const leftMs = expiresAtMs - Date.now()
  const risks = [
    !isFetched && lostCount > 0 && (status.holders.length > 0 ? 'partly lost' : 'lost'),
    singleCount > 0 && 'one copy',
    !isFetched &&
      hasFiles &&
      leftMs < EXPIRY_NOTICE_MS &&
      `expire in ${durationText(Math.max(0, leftMs), { unitsCount: 1 })}`,
  ]
  return risks.filter(Boolean).join(', ')
}

/** Like `riskText`, and says if the user's own results are still to be fetched. */
export function fetchText(job: JobSummary): string {
  return [job.run && hasUnfetchedResults(job) && 'unfetched', riskText(job.results)].filter(Boolean).join(', ')
}

/** Says where a job's results are, and for how long. */
export function resultsText(status: ResultStatus, names: Names): string {
  const { holders, lostCount, singleCount, hasFiles, isFetched, expiresAtMs } = status
  const ofUnits = (count: number): string => (count > 1 ? ` for ${count} units` : '')
  const parts = [
    expiresAtMs !== undefined && `on ${holders.map((id) => names.node(id)).join(', ')} until ${timeText(expiresAtMs)}`,
    hasFiles && (isFetched ? 'fetched' : 'not fetched'),
    singleCount > 0 && `only one copy${ofUnits(singleCount)}`,
    lostCount > 0 && `${holders.length > 0 ? 'partly ' : ''}lost or expired${ofUnits(lostCount)}`,
  ]
  return parts.filter(Boolean).join('; ')
}

export function expiryNotice({ expiring = [] }: JobList): string | undefined {
  const [first] = expiring
  if (!first) return undefined
  const ids = expiring.slice(0, 5).map(({ id }) => shortId(id))
  const more = expiring.length > ids.length ? ` and ${expiring.length - ids.length} more` : ''
  return `the unfetched results of ${ids.join(', ')}${more} expire from ${timeText(first.atMs)}; save them with \`roost get --all\``
}
