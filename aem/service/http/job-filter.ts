import { isFinal, isLabelName, JOB_STATES, type JobState, type JobView } from '../../protocol/index.ts'

/** Filters for a job list. `state` and `label` are comma-separated lists. */
export interface JobFilter {
  /** A prefix of the job id. */
  readonly prefix?: string | undefined
  readonly parent?: string | undefined
  readonly user?: string | undefined
  readonly state?: string | undefined
  readonly label?: string | undefined
  readonly sinceMs?: number | undefined
  /** True selects only reservations, and false only jobs. Default: both. */
  readonly reserved?: boolean | undefined
  readonly all: boolean
}

type Filtered = Pick<JobView, 'id' | 'owner' | 'state' | 'submittedAtMs'> & {
  readonly reserved?: unknown
  readonly description: Pick<JobView['description'], 'labels' | 'parent'>
}

/** Returns a predicate for the filter. Finished jobs are excluded unless `all` is set or `state` selects them. */
export function filterJobs(
  filter: JobFilter,
  heirOf?: (member: string) => string | undefined,
): (view: Filtered) => boolean {
  const { prefix = '', user, state, label, sinceMs = 0, reserved, all } = filter
  const states = state === undefined ? undefined : new Set(state.split(','))
  const labels = label === undefined ? [] : (readLabelFilter(label) ?? [])
  return (view) =>
    view.id.startsWith(prefix) &&
    (filter.parent === undefined || view.description.parent?.job === filter.parent) &&
    (user === undefined || view.owner === user || heirOf?.(view.owner) === user) &&
    (reserved === undefined || reserved === (view.reserved !== undefined)) &&
    (states === undefined ? all || !isFinal(view.state) : states.has(view.state)) &&
    view.submittedAtMs >= sinceMs &&
    labels.every(([name, value]) => view.description.labels[name] === value)
}

/** Returns whether the filter can match finished jobs. Returns false for lists of reservations, which are few. */
export function hasEndedOnes({ state, all, reserved }: JobFilter): boolean {
  return !reserved && (state === undefined ? all : state.split(',').filter(isState).some(isFinal))
}

export function isState(text: string): text is JobState {
  return (JOB_STATES as readonly string[]).includes(text)
}

/** Parses a filter such as `team=render,stage=2%2C3` into names and values. Returns undefined if it is invalid. */
export function readLabelFilter(text: string): [name: string, value: string][] | undefined {
  try {
    const pairs = text.split(',').map((pair): [string, string] => {
      const equals = pair.indexOf('=')
      return [pair.slice(0, Math.max(0, equals)), decodeURIComponent(pair.slice(equals + 1))]
    })
    return pairs.every(([name]) => isLabelName(name)) ? pairs : undefined
  } catch {
    // Invalid percent-encoding.
    return undefined
  }
}
