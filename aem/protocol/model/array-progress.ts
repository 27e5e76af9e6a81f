import { elementCountOf, ELEMENTS_COUNT_MAX, indexesOf, indexesText, type ArrayDescription } from '../jobspec/index.ts'
import { isFinal, JOB_STATES, type FinalState, type JobEvent, type JobState } from './events.ts'

/** The state of an array, with one byte per element. */
export interface ArrayProgress {
  /** The sorted element indexes. `states` uses the same positions. */
  readonly indexes: Uint32Array
  /** Each element's state, as an index into `JOB_STATES`. */
  readonly states: Uint8Array
  /** The number of elements in each of `JOB_STATES`. */
  readonly counts: readonly number[]
  /** The unsuccessful element with the lowest index, which determines the array's outcome. */
  readonly fault?: Fault
  /** Why an element last had to wait, unless one has been placed since. */
  readonly waitReason?: string | undefined
}

export type ElementStates = Pick<ArrayProgress, 'indexes' | 'states'>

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

/** Applies a batch of element events. `hasInputs` says whether elements stage files before they start. */
export function progressAfter(
  progress: ArrayProgress,
  { events }: ElementsEvent,
  { hasInputs }: { readonly hasInputs: boolean },
): ArrayProgress {
  const states = progress.states.slice()
  const counts = [...progress.counts]
  let { fault, waitReason } = progress
  for (const { element, event } of events) {
    const position = positionOf(progress, element)
    const state = stateAfter(event, hasInputs)
    if (position === undefined || state === undefined) continue
    counts[states[position]!]!--
    states[position] = JOB_STATES.indexOf(state)
    counts[states[position]]!++
    if (event.type === 'queued') waitReason = event.reason
    else if (event.type === 'placed') waitReason = undefined
    if (event.type === 'ended' && event.state !== 'done' && element < (fault?.element ?? Infinity))
      fault = { element, state: event.state, exitCode: event.exitCode, reason: event.reason }
  }
  return { ...progress, states, counts, waitReason, ...(fault && { fault }) }
}

/** Marks the elements that never started as cancelled when the array ends. */
export function progressAtEnd(progress: ArrayProgress): ArrayProgress {
  const states = progress.states.map((code) => (code === WAITING ? CANCELLED : code))
  const counts = [...progress.counts]
  counts[CANCELLED]! += counts[WAITING]!
  counts[WAITING] = 0
  return { ...progress, states, counts }
}

/** Returns the position of an element index, or undefined if the array does not contain it. */
export function positionOf({ indexes }: ElementStates, element: number): number | undefined {
  let [low, high] = [0, indexes.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (indexes[middle]! < element) low = middle + 1
    else high = middle
  }
  return indexes[low] === element ? low : undefined
}

export function stateAt({ states }: ElementStates, position: number): JobState {
  return JOB_STATES[states[position]!]!
}

/** Returns the state of the element with this index, or undefined if the array does not contain it. */
export function elementStateOf(progress: ElementStates, element: number): JobState | undefined {
  const position = positionOf(progress, element)
  return position === undefined ? undefined : stateAt(progress, position)
}

export function countOf({ counts }: ArrayProgress, state: JobState): number {
  return counts[JOB_STATES.indexOf(state)]!
}

/** Counts the unfinished elements that have nodes. */
export function runningCountOf({ indexes, counts }: ArrayProgress): number {
  return JOB_STATES.reduce(
    (count, state, code) => (state === 'queued' || isFinal(state) ? count - counts[code]! : count),
    indexes.length,
  )
}

/**
 * Returns the state of an unfinished array. It is `running` once any element has started, and `held` if it is on hold
 * with no active element.
 */
export function stateOfArray(progress: ArrayProgress, { isHeld }: { readonly isHeld: boolean }): JobState {
  const states = JOB_STATES.filter((state) => countOf(progress, state) > 0)
  if (isHeld && states.every((state) => state === 'queued' || isFinal(state))) return 'held'
  if (states.some((state) => !BEFORE_START.has(state))) return 'running'
  return countOf(progress, 'matched') > 0 ? 'matched' : 'queued'
}

/** Formats progress as `80 done, 10 running, 10 queued`, final states first. */
export function progressText(progress: ArrayProgress): string {
  return STATES_ENDED_FIRST.filter((state) => countOf(progress, state) > 0)
    .map((state) => `${countOf(progress, state)} ${state}`)
    .join(', ')
}

export interface ElementGroup {
  readonly state: JobState
  readonly count: number
  /** Index ranges, such as `1-80,95`. */
  readonly indexes: string
}

/** Groups the elements by state, final states first. */
export function groupsOf(progress: ArrayProgress): readonly ElementGroup[] {
  const { indexes, states } = progress
  return STATES_ENDED_FIRST.filter((state) => countOf(progress, state) > 0).map((state) => {
    const code = JOB_STATES.indexOf(state)
    const members = indexes.filter((_, position) => states[position] === code)
    return { state, count: members.length, indexes: indexesText(members) }
  })
}

/** Rebuilds the states from the result of `groupsOf`. */
export function statesOfGroups(groups: readonly ElementGroup[]): ElementStates {
  const codes = new Map<number, number>()
  for (const group of groups.slice(0, JOB_STATES.length))
    if (elementCountOf(group) <= ELEMENTS_COUNT_MAX)
      for (const index of indexesOf(group)) codes.set(index, JOB_STATES.indexOf(group.state))
  const indexes = Uint32Array.from(codes.keys()).toSorted()
  return { indexes, states: Uint8Array.from(indexes, (index) => codes.get(index) ?? WAITING) }
}

const STATES_ENDED_FIRST: readonly JobState[] = [
  ...JOB_STATES.filter(isFinal),
  ...JOB_STATES.filter((state) => !isFinal(state)).toReversed(),
]
/** The element states that do not make an array count as running. */
const BEFORE_START: ReadonlySet<JobState> = new Set(['submitted', 'queued', 'held', 'matched', 'cancelled'])
const WAITING = JOB_STATES.indexOf('queued')
const CANCELLED = JOB_STATES.indexOf('cancelled')

/** Returns an element's state after an event, or undefined if it does not change. */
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
      // This includes `retrying`: the element stays running until all its units have stopped.
      return undefined
  }
}
