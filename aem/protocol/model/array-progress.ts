import type { PeerId } from '../../../overlay/index.ts'
import {
  elementCountOf,
  ELEMENTS_COUNT_MAX,
  indexesOf,
  indexesText,
  IndexSet,
  type ArrayDescription,
} from '../jobspec/index.ts'
import { isFinal, JOB_STATES, type FinalState, type JobEvent, type JobState, type JobEventPayload } from './events.ts'
import { endOf } from './public-event.ts'
import { rangesWithout, exitCodesIn, type LeasedRange, type RangeEventPayload } from './ranges.ts'

/** How many elements share a page of states. An event copies the pages that it changes, and the list of all pages. */
const PAGE_COUNT = 2_048

/** Elements' states as indexes into `JOB_STATES`, or a single index if they are all equal. */
type Page = Uint8Array | number

/** The state of an array, with at most one byte per element. */
export interface ArrayProgress {
  readonly indexes: IndexSet
  /** The states, in the order of `indexes`. */
  readonly pages: readonly Page[]
  /** The open ranges. Their elements count as queued. */
  readonly ranges: readonly LeasedRange[]
  /** The nodes that have been chosen for an element, or have finished part of a range. Only job lists use this. */
  readonly nodes?: readonly PeerId[]
  /** Whether the log has ever leased a range. */
  readonly hasLeased?: true
  /** Estimates the memory that the log takes on a replica. */
  readonly logBytes: number
  /** The number of elements in each of `JOB_STATES`. */
  readonly counts: readonly number[]
  /** The unsuccessful element with the lowest index, which determines the array's outcome. */
  readonly fault?: Fault
  /** Why an element last had to wait, unless one has been placed since. */
  readonly waitReason?: string | undefined
}

export type ElementStates = Pick<ArrayProgress, 'indexes' | 'pages'>

interface Fault {
  readonly element: number
  readonly state: FinalState
  readonly exitCode: number
  readonly reason: string
}

type ElementsEvent = JobEvent & { readonly type: 'elements' | RangeEventPayload['type'] }

/** The approximate memory of a log entry, and of each element event in it. */
const [ENTRY_BYTES, EVENT_BYTES] = [400, 200]

export function firstProgress(description: ArrayDescription): ArrayProgress {
  const indexes = IndexSet.of(description)
  const counts = JOB_STATES.map((_, code) => (code === WAITING ? indexes.length : 0))
  return { indexes, pages: waitingPages(indexes), ranges: [], logBytes: 0, counts }
}

/** Applies a log entry about elements. `hasInputs` says whether elements stage files before they start. */
export function progressAfter(
  before: ArrayProgress,
  entry: ElementsEvent,
  { hasInputs }: { readonly hasInputs: boolean },
): ArrayProgress {
  const logBytes = before.logBytes + ENTRY_BYTES
  switch (entry.type) {
    case 'range-leased': {
      const { number: id, node, session, leaseMs } = entry
      const range = { id, node, session, leaseMs, elements: [...indexesOf(entry)] }
      return { ...before, logBytes, hasLeased: true, ranges: [...before.ranges, range] }
    }
    case 'range-returned':
      return { ...before, logBytes, ranges: rangesWithout(before.ranges, indexesOf(entry)) }
    case 'range-finished': {
      const ends = exitCodesIn(entry.results).map(({ element, code }) => ({ element, event: endOf(code) }))
      const range = before.ranges.find(({ elements }) => elements.includes(ends[0]?.element ?? -1))
      return {
        ...withEvents(withNodes(before, range ? [range.node] : []), ends, hasInputs),
        logBytes: logBytes + entry.results.length,
      }
    }
    case 'elements': {
      const nodes = entry.events.flatMap(({ event }) => (event.type === 'matched' ? event.nodes : []))
      return {
        ...withEvents(withNodes(before, nodes), entry.events, hasInputs),
        logBytes: logBytes + EVENT_BYTES * entry.events.length,
      }
    }
  }
}

function withNodes(progress: ArrayProgress, added: readonly PeerId[]): ArrayProgress {
  const { nodes = [] } = progress
  if (added.every((node) => nodes.includes(node))) return progress
  return { ...progress, nodes: [...new Set([...nodes, ...added])].sort() }
}

function withEvents(
  progress: ArrayProgress,
  events: readonly { readonly element: number; readonly event: JobEventPayload }[],
  hasInputs: boolean,
): ArrayProgress {
  const changes = new Map<number, JobState>()
  const counts = [...progress.counts]
  let { fault, waitReason } = progress
  for (const { element, event } of events) {
    const position = positionOf(progress, element)
    const state = stateAfter(event, hasInputs)
    if (position === undefined || state === undefined) continue
    counts[JOB_STATES.indexOf(changes.get(position) ?? stateAt(progress, position))]!--
    counts[JOB_STATES.indexOf(state)]!++
    changes.set(position, state)
    if (event.type === 'queued') waitReason = event.reason
    else if (event.type === 'placed') waitReason = undefined
    if (event.type === 'ended' && event.state !== 'done' && element < (fault?.element ?? Infinity))
      fault = { element, state: event.state, exitCode: event.exitCode, reason: event.reason }
  }
  const ranges = rangesWithout(
    progress.ranges,
    events.map(({ element }) => element),
  )
  return { ...progress, pages: pagesWith(progress, changes), ranges, counts, waitReason, ...(fault && { fault }) }
}

function waitingPages({ length }: IndexSet): Page[] {
  return Array.from({ length: Math.ceil(length / PAGE_COUNT) }, () => WAITING)
}

/** Returns the pages with new states at some positions. */
function pagesWith({ indexes, pages }: ElementStates, changes: Iterable<readonly [number, JobState]>): Page[] {
  const copies = new Map<number, Uint8Array>()
  const copyOf = (at: number, page: Page = WAITING): Uint8Array =>
    typeof page === 'number'
      ? new Uint8Array(Math.min(PAGE_COUNT, indexes.length - at * PAGE_COUNT)).fill(page)
      : page.slice()
  for (const [position, state] of changes) {
    const at = Math.floor(position / PAGE_COUNT)
    const copy = copies.get(at) ?? copyOf(at, pages[at])
    copy[position % PAGE_COUNT] = JOB_STATES.indexOf(state)
    copies.set(at, copy)
  }
  const changed = [...pages]
  for (const [at, copy] of copies) {
    const last = copy.at(-1) ?? WAITING
    changed[at] = copy.every((code) => code === last) ? last : copy
  }
  return changed
}

/** Marks the elements that never started as cancelled when the array ends. */
export function progressAtEnd(progress: ArrayProgress): ArrayProgress {
  const atEnd = (code: number): number => (code === WAITING ? CANCELLED : code)
  const pages = progress.pages.map((page) => (typeof page === 'number' ? atEnd(page) : page.map(atEnd)))
  const counts = [...progress.counts]
  counts[CANCELLED]! += counts[WAITING]!
  counts[WAITING] = 0
  return { ...progress, pages, ranges: [], counts }
}

/** Returns the position of an element index, or undefined if the array does not contain it. */
export function positionOf({ indexes }: ElementStates, element: number): number | undefined {
  return indexes.positionOf(element)
}

export function stateAt({ pages }: ElementStates, position: number): JobState {
  const page = pages[Math.floor(position / PAGE_COUNT)]!
  return JOB_STATES[typeof page === 'number' ? page : page[position % PAGE_COUNT]!]!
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
  const { indexes, pages } = progress
  const runs = new Map(STATES_ENDED_FIRST.map((state) => [state, [] as string[]]))
  for (let [from, to] = [0, 0]; from < indexes.length; from = to) {
    const state = stateAt(progress, from)
    while (to < indexes.length && stateAt(progress, to) === state)
      to += typeof pages[Math.floor(to / PAGE_COUNT)] === 'number' ? PAGE_COUNT : 1
    runs.get(state)?.push(indexes.text(from, Math.min(to, indexes.length)))
  }
  return [...runs]
    .filter(([, texts]) => texts.length > 0)
    .map(([state, texts]) => ({ state, count: countOf(progress, state), indexes: texts.join(',') }))
}

/** Rebuilds the states from the result of `groupsOf`. Returns undefined if the groups cannot be those of an array. */
export function statesOfGroups(groups: readonly ElementGroup[]): ElementStates | undefined {
  const count = groups.reduce((sum, group) => sum + elementCountOf(group), 0)
  if (count === 0 || count > ELEMENTS_COUNT_MAX) return undefined
  const all = new Uint32Array(count)
  let filledCount = 0
  for (const group of groups) {
    all.set(indexesOf(group), filledCount)
    filledCount += elementCountOf(group)
  }
  const indexes = IndexSet.of({ indexes: indexesText(all.sort()) })
  function* changes(): Generator<[number, JobState]> {
    for (const group of groups)
      if (group.state !== 'queued')
        for (const index of indexesOf(group)) yield [indexes.positionOf(index)!, group.state]
  }
  return { indexes, pages: pagesWith({ indexes, pages: waitingPages(indexes) }, changes()) }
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
function stateAfter(event: JobEventPayload, hasInputs: boolean): JobState | undefined {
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
