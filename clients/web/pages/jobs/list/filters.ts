import type { JobState } from '../../../../../aem/protocol/index.ts'
import type { Roster } from '../../../lib/index.ts'
import type { ListedJob } from '../common/whole-array.ts'

const WAITING: readonly JobState[] = ['submitted', 'queued', 'held']
const RUNNING: readonly JobState[] = ['matched', 'staging-in', 'running', 'suspended', 'staging-out']

export interface StateFilter {
  /** The value of `state` in the URL. */
  readonly id: string
  readonly label: string
  readonly states?: readonly JobState[]
}

export const STATE_FILTERS: readonly StateFilter[] = [
  { id: '', label: 'All' },
  { id: 'active', label: 'Active', states: [...WAITING, ...RUNNING] },
  { id: 'running', label: 'Running', states: RUNNING },
  { id: 'waiting', label: 'Waiting', states: WAITING },
  { id: 'done', label: 'Done', states: ['done'] },
  { id: 'failed', label: 'Failed', states: ['failed', 'timeout', 'lost'] },
  { id: 'cancelled', label: 'Cancelled', states: ['cancelled'] },
]

/** Finds a filter by its id, or the narrowest one that has a state such as `queued`. */
export function stateFilterOf(text: string): StateFilter | undefined {
  return (
    STATE_FILTERS.find(({ id }) => id === text) ??
    STATE_FILTERS.findLast(({ states }) => states?.includes(text as JobState))
  )
}

export function inStates(jobs: readonly ListedJob[], states: StateFilter['states']): readonly ListedJob[] {
  return states ? jobs.filter(({ state }) => states.includes(state)) : jobs
}

/** Keeps the jobs in which every word starts the id, or is part of the name, owner, a machine, a `label=value` or `run`. */
export function searchJobs(
  jobs: readonly ListedJob[],
  search: string,
  names: Pick<Roster, 'member' | 'node'>,
): readonly ListedJob[] {
  const words = search.toLowerCase().match(/\S+/g)
  if (!words) return jobs
  return jobs.filter((job) => {
    const { name, owner, nodes = [], labels, run } = job
    const runs = job.whole?.runs ?? [job]
    const pairs = Object.entries(labels).map((pair) => pair.join('='))
    const text = [
      name,
      names.member(owner),
      ...nodes.map(names.node),
      ...pairs,
      run?.command,
      run?.directory,
      run?.branch,
    ]
      .join(' ')
      .toLowerCase()
    return words.every((word) => runs.some(({ id }) => id.startsWith(word)) || text.includes(word))
  })
}
