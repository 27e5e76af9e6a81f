import { useEffect } from 'preact/hooks'
import { arraysWithReruns, RUN_LABELS } from '../../../../../aem/protocol/index.ts'
import type { Job, JobList, JobSummary } from '../../../../../aem/service/index.ts'
import { Semaphore } from '../../../../../overlay/index.ts'
import { api, useQuery, type Query } from '../../../lib/index.ts'
import { JOBS_PATH } from './jobs.ts'
import { asOneJob, groupsOfRuns, type ListedJob, type RunGroup } from './whole-array.ts'

/** Each run costs a request, so the runs of older arrays are listed one by one. */
const ARRAYS_COUNT_MAX = 100
/** Leaves some of the browser's six connections for the rest of the page. */
const requests = new Semaphore(3)
/** By an array's id, least recently used first. `version` changes with any count of elements. */
const known = new Map<string, { readonly version: string; readonly groups: readonly RunGroup[] }>()

/** Replaces each array and its partial reruns with one job. */
export async function withRerunsJoined(jobs: readonly JobSummary[], signal: AbortSignal): Promise<ListedJob[]> {
  const arrays = arraysWithReruns(jobs).slice(-ARRAYS_COUNT_MAX)
  // If a run cannot be read, the runs are listed one by one, each with its own counts.
  const outcomes = await Promise.allSettled(arrays.map((runs) => join(runs, signal)))
  const joined = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? outcome.value : []))
  const replaced = new Set(joined.flatMap(({ whole }) => whole!.runs.map(({ id }) => id)))
  return [...joined, ...jobs.filter(({ id }) => !replaced.has(id))]
}

/** Loads all runs of an array as one job. The data is null if the array has only one. */
export function useWholeArray({ id, array, labels, owner }: Job): Query<ListedJob | null> {
  const load = async (signal: AbortSignal): Promise<ListedJob | null> => {
    const list = async (query: Record<string, string>): Promise<JobSummary[]> =>
      (await api.get<JobList>(JOBS_PATH, { query: { user: owner, ...query }, signal })).jobs
    const firstId = labels[RUN_LABELS.first] ?? id
    const reruns = await list({ label: `${RUN_LABELS.first}=${encodeURIComponent(firstId)}` })
    if (reruns.length === 0) return null
    const arrays = arraysWithReruns([...(await list({ prefix: firstId })), ...reruns])
    const runs = arrays.find((some) => some.some((run) => run.id === id))
    return runs ? join(runs, signal) : null
  }
  const query = useQuery(array && `runs ${id}`, { load })
  // The page shows these counts, which must not lag behind those of its own run.
  useEffect(query.refresh, [array?.groups.map(({ state, count }) => `${count} ${state}`).join()])
  return query
}

async function join(runs: readonly JobSummary[], signal: AbortSignal): Promise<ListedJob> {
  const { id } = runs[0]!
  const version = JSON.stringify(runs.map((run) => [run.id, run.elements]))
  const read = (run: JobSummary): Promise<Job> => requests.run(() => api.get<Job>(`/aem/jobs/${run.id}`, { signal }))
  const before = known.get(id)
  const groups = before?.version === version ? before.groups : groupsOfRuns(await Promise.all(runs.map(read)))
  known.delete(id)
  known.set(id, { version, groups })
  if (known.size > 2 * ARRAYS_COUNT_MAX) known.delete(known.keys().next().value!)
  return asOneJob({ runs, groups })
}
