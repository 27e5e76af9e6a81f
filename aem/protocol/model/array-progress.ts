import { indexesOf, indexesText, type ArrayDescription } from '../spec/index.ts'
import { isFinal, JOB_STATES, type FinalState, type JobEvent, type JobState } from './events.ts'

/** An array as its log tells it: a byte for each element, whatever has happened to it. */
export interface ArrayProgress {
  /** Of its elements, sorted; what else is here goes by the position in it. */
  readonly indexes: Uint32Array
  /** Positions in `JOB_STATES`. */
  readonly states: Uint8Array
  /** How many elements stand in each of `JOB_STATES`. */
  readonly counts: readonly number[]
  /** Of the elements that ended otherwise than `done` the one with the lowest index: as it ended, so does the whole. */
  readonly fault?: Fault
}

interface Fault {
  readonly element: number
  readonly state: FinalState
  readonly exitCode: number
  readonly reason: string
}

type ElementsEvent = JobEvent & { readonly type: 'elements' }

export function firstProgress(description: ArrayDescription): ArrayProgress {
  const indexes = indexesOf(description)
  const states = new Uint8Array(indexes.length).fill(WAITING)
  return { indexes, states, counts: JOB_STATES.map((_, code) => (code === WAITING ? indexes.length : 0)) }
}

/** `hasInputs`: elements get files before they start. */
export function progressAfter(
  progress: ArrayProgress,
  { events }: ElementsEvent,
  { hasInputs }: { readonly hasInputs: boolean },
): ArrayProgress {
  const states = progress.states.slice()
  const counts = [...progress.counts]
  let { fault } = progress
  for (const { element, event } of events) {
    const position = positionOf(progress, element)
    const state = stateAfter(event, hasInputs)
    if (position === undefined || state === undefined) continue
    counts[states[position]!]!--
    states[position] = JOB_STATES.indexOf(state)
    counts[states[position]]!++
    if (event.type === 'ended' && event.state !== 'done' && element < (fault?.element ?? Infinity))
      fault = { element, state: event.state, exitCode: event.exitCode, reason: event.reason }
  }
  return { ...progress, states, counts, ...(fault && { fault }) }
}

/** The array has ended: elements that never began ended with it. */
export function progressAtEnd(progress: ArrayProgress): ArrayProgress {
  const states = progress.states.map((code) => (code === WAITING ? CANCELLED : code))
  const counts = [...progress.counts]
  counts[CANCELLED]! += counts[WAITING]!
  counts[WAITING] = 0
  return { ...progress, states, counts }
}

/** Where an element stands among the others; undefined where the array has none of this index. */
export function positionOf({ indexes }: ArrayProgress, element: number): number | undefined {
  let [low, high] = [0, indexes.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (indexes[middle]! < element) low = middle + 1
    else high = middle
  }
  return indexes[low] === element ? low : undefined
}

export function stateAt({ states }: ArrayProgress, position: number): JobState {
  return JOB_STATES[states[position]!]!
}

export function countOf({ counts }: ArrayProgress, state: JobState): number {
  return counts[JOB_STATES.indexOf(state)]!
}

/** Elements that have nodes. */
export function runningCountOf({ indexes, counts }: ArrayProgress): number {
  return JOB_STATES.reduce(
    (count, state, code) => (state === 'queued' || isFinal(state) ? count - counts[code]! : count),
    indexes.length,
  )
}

/** How an array stands that has not ended: it runs from its first start on, and is held where it is told to be and nothing of it runs. */
export function stateOfArray(progress: ArrayProgress, { isHeld }: { readonly isHeld: boolean }): JobState {
  const states = JOB_STATES.filter((state) => countOf(progress, state) > 0)
  if (isHeld && states.every((state) => state === 'queued' || isFinal(state))) return 'held'
  if (states.some((state) => !BEFORE_START.has(state))) return 'running'
  return countOf(progress, 'matched') > 0 ? 'matched' : 'queued'
}

/** `80 done, 10 running, 10 queued`: what has ended first. */
export function progressText(progress: ArrayProgress): string {
  return STATES_ENDED_FIRST.filter((state) => countOf(progress, state) > 0)
    .map((state) => `${countOf(progress, state)} ${state}`)
    .join(', ')
}

export interface ElementGroup {
  readonly state: JobState
  readonly count: number
  /** `1-80,95` */
  readonly indexes: string
}

/** The elements by state, what has ended first. */
export function groupsOf(progress: ArrayProgress): readonly ElementGroup[] {
  const { indexes, states } = progress
  return STATES_ENDED_FIRST.filter((state) => countOf(progress, state) > 0).map((state) => {
    const code = JOB_STATES.indexOf(state)
    const members = indexes.filter((_, position) => states[position] === code)
    return { state, count: members.length, indexes: indexesText(members) }
  })
}

const STATES_ENDED_FIRST: readonly JobState[] = [
  ...JOB_STATES.filter(isFinal),
  ...JOB_STATES.filter((state) => !isFinal(state)).toReversed(),
]
/** Those in which nothing of an element has run. */
const BEFORE_START: ReadonlySet<JobState> = new Set(['submitted', 'queued', 'held', 'matched', 'cancelled'])
const WAITING = JOB_STATES.indexOf('queued')
const CANCELLED = JOB_STATES.indexOf('cancelled')

/** What an event of an element makes of it; nothing where it stays as it is. */
function stateAfter(event: JobEvent, hasInputs: boolean): JobState | undefined {
  switch (event.type) {
    case 'queued':
    case 'matched':
      return event.type
    case 'placed':
      return hasInputs ? 'staging-in' : 'matched'
    case 'unit-started':
    case 'unit-found':
      return 'running'
    case 'suspended':
      return event.type
    case 'resumed':
      return 'running'
    case 'ended':
      return event.state
    default:
      // Also while it is `retrying`: it runs until the others of its units are over, and is `queued` then.
      return undefined
  }
}
