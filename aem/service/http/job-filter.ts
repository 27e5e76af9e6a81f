import { isFinal, isLabelName, JOB_STATES, type JobState, type JobView } from '../../protocol/index.ts'

/** Which jobs a list is to have; the lists are texts with commas. */
export interface JobFilter {
  /** The beginning of their ids. */
  readonly prefix?: string | undefined
  readonly user?: string | undefined
  readonly state?: string | undefined
  readonly label?: string | undefined
  readonly sinceMs?: number | undefined
  /** Reservations alone, or jobs alone; both where it is not given. */
  readonly reserved?: boolean | undefined
  readonly all: boolean
}

/** Whether a list has this job. Without `all` those that have ended are left out, unless a state is asked for. */
export function filterJobs(filter: JobFilter): (view: JobView) => boolean {
  const { prefix = '', user, state, label, sinceMs = 0, reserved, all } = filter
  const states = state === undefined ? undefined : new Set(state.split(','))
  const labels = label === undefined ? [] : (readLabelFilter(label) ?? [])
  return (view) =>
    view.id.startsWith(prefix) &&
    (user === undefined || view.owner === user) &&
    (reserved === undefined || reserved === (view.reserved !== undefined)) &&
    (states === undefined ? all || !isFinal(view.state) : states.has(view.state)) &&
    view.submittedAtMs >= sinceMs &&
    labels.every(([name, value]) => view.description.labels[name] === value)
}

/** Whether jobs that have ended may be in such a list. Reservations are few, and left out of this. */
export function hasEndedOnes({ state, all, reserved }: JobFilter): boolean {
  return !reserved && (state === undefined ? all : state.split(',').filter(isState).some(isFinal))
}

export function isState(text: string): text is JobState {
  return (JOB_STATES as readonly string[]).includes(text)
}

/** `team=render,stage=2%2C3` as names and values; undefined where it is no such text. */
export function readLabelFilter(text: string): [name: string, value: string][] | undefined {
  try {
    const pairs = text.split(',').map((pair): [string, string] => {
      const equals = pair.indexOf('=')
      return [pair.slice(0, Math.max(0, equals)), decodeURIComponent(pair.slice(equals + 1))]
    })
    return pairs.every(([name]) => isLabelName(name)) ? pairs : undefined
  } catch {
    // No percent-encoding.
    return undefined
  }
}
