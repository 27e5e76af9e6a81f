import { useEffect, useMemo } from 'preact/hooks'
import type { RunsReply } from '../../../../../aem/commands/trace/index.ts'
import type { JobSummary } from '../../../../../aem/service/index.ts'
import { useQuery, useSession } from '../../../lib/index.ts'
import { runJobAction } from './jobs.ts'

/** How many of the newest jobs are described, as in `roost ps`. */
const DESCRIBED_COUNT_MAX = 200
/** How soon to ask again about a job that could not be read. */
const RETRY_MS = 30_000

/** Adds `run` to the member's own jobs, once it is known. A description never changes, so each is read once. */
export function useRuns<Listed extends JobSummary>(jobs: readonly Listed[] | undefined): readonly Listed[] {
  const owner = useSession().member?.id
  const known = useMemo(() => new Map<string, JobSummary['run']>(), [owner])
  const unknown = useMemo(() => {
    const own = jobs?.filter((job) => job.owner === owner && !job.isStale) ?? []
    return own.sort((one, other) => other.submittedAtMs - one.submittedAtMs).slice(0, DESCRIBED_COUNT_MAX)
  }, [jobs, owner]).filter(({ id }) => !known.has(id))
  const load = async (signal: AbortSignal): Promise<number> => {
    const asked = unknown.filter(({ id }) => !known.has(id)).map(({ id, name }) => ({ id, name }))
    if (asked.length === 0) return known.size
    const { runs } = await runJobAction<RunsReply>('runs', { jobs: asked }, signal)
    for (const [id, run] of Object.entries(runs)) known.set(id, run)
    return known.size
  }
  const query = useQuery(owner && `runs of ${owner}`, { load, everyMs: RETRY_MS })
  useEffect(query.refresh, [unknown.map(({ id }) => id).join()])
  return useMemo(
    () => jobs?.map((job) => (known.has(job.id) ? { ...job, run: known.get(job.id) } : job)) ?? [],
    [jobs, known, query.data],
  )
}

/** Returns the last part of a folder's path. */
export function folderName(directory = ''): string {
  return directory.slice(directory.lastIndexOf('/') + 1)
}
