import type { PeerId } from '../../../overlay/index.ts'
import { isSetupFailure, parseElementId, shorten, unitIdOf, utcText, elementIdOf, type JobId } from '../base/index.ts'
import { spanOf, timesText, amend, type RetryCounts } from '../jobspec/index.ts'
import {
  countOf,
  firstProgress,
  progressAfter,
  progressAtEnd,
  progressText,
  runningCountOf,
  stateOfArray,
  type ArrayProgress,
} from './array-progress.ts'
import { arrived, checkpointed, withKeepers, withoutPending } from './checkpoint-events.ts'
import { isCustodyEvent, isFinal, type JobEvent, type JobState, type RetryCause, type Silence } from './events.ts'
import { releaseHeldUnits } from './held-units.ts'
import { SUSPENDED_HOLD, suspendingText } from './event-text.ts'
import { describeExit } from './exit-text.ts'
import type { JobView, UnitState, UnitView } from './job-view.ts'
import { ownUnits, sizeAfter, sizeForRetry } from './size.ts'
import { commitOf, readSubmission } from './submission.ts'
import { placedInRange, hasUpdate } from './public-event.ts'
import { rangeWith } from './ranges.ts'
import { recordAfter, recordsResults } from './result-record.ts'
import { afterCopy, unsavedAttemptOf, warningsIn } from './saved-files.ts'
import { restored, serviceAfter } from './service-state.ts'

/** How many of a job's requests are recognised when they are repeated. Repeats follow within seconds. */
const REQUESTS_COUNT_MAX = 64

/** Derives a job's state from its whole log. Returns undefined for an empty log. */
export function viewOf(events: readonly JobEvent[]): JobView | undefined {
  let view: JobView | undefined
  for (const event of events) view = applyEvent(view, event)
  return view
}

/** Returns the state after one more event. The caller must apply events in order, starting with `submitted`. */
export function applyEvent(view: JobView | undefined, event: JobEvent): JobView {
  if (event.type === 'submitted') return firstView(event)
  if (view === undefined) throw new TypeError('a job log must start with a submission')
  const results = recordsResults(view) ? recordAfter(view, event) : undefined
  const recorded = results === undefined || results === view.results ? view : { ...view, results }
  if (event.type === 'grants-ended') return { ...recorded, haveGrantsEnded: true, logLength: event.number }
  if (isFinal(view.state) && isCustodyEvent(event)) return { ...recorded, logLength: event.number }
  const next = viewAfter(recorded, event)
  return view.description.service ? serviceAfter(next, event) : next
}

function viewAfter(view: JobView, event: Exclude<JobEvent, { type: 'submitted' | 'grants-ended' }>): JobView {
  const requests = event.wish && { requests: [...(view.requests ?? []), event.wish].slice(-REQUESTS_COUNT_MAX) }
  const next = { ...view, ...requests, lastNumber: event.number }
  switch (event.type) {
    case 'queued': {
      const queued = requeued(withWarning(next, event), event.atMs)
      if (event.suspendedBy !== undefined)
        return {
          ...queued,
          state: 'held',
          reason: SUSPENDED_HOLD,
          held: { by: event.suspendedBy, reason: SUSPENDED_HOLD },
        }
      return view.held ? { ...queued, state: 'held' } : { ...queued, reason: event.reason }
    }
    case 'awaited':
      return { ...next, awaited: { ...view.awaited, [event.job]: event.state }, waitingSinceMs: event.atMs }
    case 'updated': {
      const submitted = view.update?.submitted ?? view.description
      return { ...next, description: amend(submitted, event), update: { ...event, submitted } }
    }
    case 'kept':
      if (event.checkpoint !== undefined) return withKeepers(next, event.checkpoint, event.keepers)
      return { ...next, keepers: event.keepers }
    case 'key-shared':
      return { ...next, wraps: event.wraps }
    case 'eligible':
      return { ...next, isEligible: true, waitingSinceMs: event.atMs }
    case 'held':
      return {
        ...next,
        held: { by: event.by, reason: event.reason },
        state: view.array ? stateOfArray(view.array, { isHeld: true }) : 'held',
        reason: view.array ? reasonOfArray(view.array, event) : event.reason,
      }
    case 'released': {
      const { held: _held, ...released } = next
      return {
        ...released,
        state: view.array ? stateOfArray(view.array, { isHeld: false }) : 'queued',
        reason: view.array ? reasonOfArray(view.array) : 'released',
        waitingSinceMs: event.atMs,
      }
    }
    case 'matched':
      return {
        ...next,
        state: 'matched',
        reason: `asking ${nodeCount(event.nodes.length)} to confirm`,
        attempt: event.attempt,
        placement: 'matched',
        units: view.units.map((unit, index) => matchedUnit(view.id, unit, event.attempt, event.nodes[index]!)),
      }
    case 'placed': {
      const units = view.units.map((unit) => placedUnit(unit, event))
      return {
        ...next,
        state: hasInputs(view) ? 'staging-in' : 'matched',
        reason: view.reserved ? progressOf(view, units) : `starting on ${nodeCount(view.units.length)}`,
        placement: 'placed',
        ...(event.terms && { terms: event.terms }),
        units,
        ...(view.checkpoints && { checkpoints: arrived(view.checkpoints) }),
      }
    }
    case 'unit-started': {
      const { unsaved: _unsaved, ...started } = next
      return withUnit(
        { ...started, startedAtMs: view.startedAtMs ?? event.atMs },
        {
          ...view.units[event.unit]!,
          state: 'running',
          reason: view.reserved ? 'resources reserved' : 'process is running',
          startedAtMs: event.atMs,
        },
      )
    }
    case 'unit-exited':
      return withUnit(withWarning(next, event), {
        ...view.units[event.unit]!,
        state: 'exited',
        reason: describeExit(event.exit),
        exit: event.exit,
        ...(event.usage && { usage: event.usage }),
        endedAtMs: event.atMs,
      })
    case 'sampled': {
      const unit = { ...view.units[event.unit]!, usage: event.usage }
      return { ...next, sampledCount: (view.sampledCount ?? 0) + 1, units: view.units.with(event.unit, unit) }
    }
    case 'unit-lost':
      return withUnit(next, {
        ...view.units[event.unit]!,
        state: 'lost',
        reason: event.reason,
        endedAtMs: event.atMs,
      })
    case 'unit-found': {
      const { endedAtMs: _endedAtMs, ...unit } = view.units[event.unit]!
      return withUnit(next, {
        ...unit,
        state: unit.startedAtMs === undefined ? 'starting' : 'running',
        reason: event.reason,
      })
    }
    case 'activated':
      return withUnit({ ...next, activeUnit: event.slot }, { ...view.units[event.slot]!, reason: 'activated' })
    case 'compacted':
      return restored(next, event)
    case 'resized':
    case 'joining':
    case 'joined':
      return progressed(sizeAfter(next, event))
    case 'delayed':
      if (!event.silent) return progressed(sizeAfter(next, event))
      return progressed({ ...next, silences: silencesWith(view, { ...event.silent, reason: event.reason }) })
    case 'leased': {
      const bounded = ({ isLeaseClosed: _wasClosed, ...unit }: UnitView): UnitView => ({
        ...unit,
        leaseMsMax: event.leaseMs,
        ...(event.isClosed && { isLeaseClosed: true }),
      })
      const units = view.units.map((unit) => (event.units.includes(unit.index) ? bounded(unit) : unit))
      return { ...next, units, hasExtendedLeases: true }
    }
    case 'moved': {
      const { reserved, statement } = event
      return progressed(sizeAfter({ ...next, reserved, modification: { ...(statement && { statement }) } }, event))
    }
    case 'retrying':
      return {
        ...next,
        reason: reasonOfStop(`restarting: ${event.reason}`, view.silences),
        retrying: { cause: event.cause, reason: event.reason },
        ...(event.checkpoint !== undefined && {
          checkpoints: { ...view.checkpoints!, chosen: event.checkpoint },
        }),
      }
    case 'checkpointing':
      return checkpointed(next, event)
    case 'checkpointed':
    case 'checkpoint-failed':
      return view.description.checkpoint ? checkpointed(next, event) : afterCopy(next, event)
    case 'suspending':
      return progressed({ ...next, suspending: { isOn: event.isOn, by: event.by, reason: event.reason } })
    case 'suspended':
      return { ...settled(next), state: 'suspended', reason: event.reason, suspension: { isOn: true, by: event.by } }
    case 'resumed':
      return { ...settled(next), state: 'running', reason: 'resumed', suspension: { isOn: false, by: event.by } }
    case 'custody':
    case 'fetched':
    case 'signalled':
    case 'taken-over':
      return next
    case 'sent':
      return { ...next, sentCount: (view.sentCount ?? 0) + 1 }
    case 'cancelling':
      return {
        ...next,
        reason: reasonOfStop(`being cancelled: ${event.reason}`, view.silences),
        cancelling: { by: event.by, reason: event.reason, ...(event.isForced && { isForced: true }) },
      }
    case 'ended':
      return {
        ...settled(next),
        state: event.state,
        reason: event.reason,
        exitCode: event.exitCode,
        endedAtMs: event.atMs,
        ...(view.array && { array: progressAtEnd(view.array) }),
        ...(view.checkpoints && { checkpoints: withoutPending(view.checkpoints) }),
      }
    case 'range-leased':
    case 'range-returned':
    case 'range-finished':
    case 'elements': {
      if (!view.array) return next
      const array = progressAfter(view.array, event, { hasInputs: hasInputs(view) })
      const state = stateOfArray(array, { isHeld: view.held !== undefined })
      return {
        ...withWarning(next, event),
        array,
        state,
        reason: view.cancelling ? view.reason : reasonOfArray(array, view.held),
        ...(hasUpdate(event) && { hasUpdatedElements: true }),
        ...(state === 'running' && { startedAtMs: view.startedAtMs ?? event.atMs }),
      }
    }
  }
}

/** Returns the state that a leased element has if its node has started it, or undefined if the element is not leased. */
export function leasedViewOf({ array, results: _results, ...job }: JobView, element: number): JobView | undefined {
  const range = array && rangeWith(array.ranges, element)
  const waiting: JobView = { ...job, id: elementIdOf(job.id, element), units: [unplaced(0)] }
  return range && placedInRange(range, job.submittedAtMs).reduce(applyEvent, waiting)
}

function firstView(event: JobEvent & { type: 'submitted' }): JobView {
  const { description, inputs, lineage, hasGrants, isSealed, hasFormerDefaults } = readSubmission(event.body)
  const commit = commitOf(event.body)
  const array = parseElementId(event.jobId) ? undefined : description.array
  const held = description.hold && !parseElementId(event.jobId) && { by: event.owner, reason: 'submitted on hold' }
  return {
    id: event.jobId,
    owner: event.owner,
    controller: event.controller,
    description,
    inputs,
    ...(event.keepers && { keepers: event.keepers }),
    ...(isSealed && { wraps: event.wraps ?? [] }),
    ...(hasGrants && { hasGrants }),
    ...(commit && { commit }),
    ...(hasFormerDefaults && { hasFormerDefaults }),
    ...(lineage && { lineage }),
    state: 'submitted',
    reason: 'accepted; looking for nodes',
    ...(held && { held, state: 'held', reason: held.reason }),
    units: Array.from({ length: array ? 0 : description.nodes }, (_, index) => unplaced(index)),
    // A service starts with one copy, and adds the others separately.
    ...(description.service && { units: [unplaced(0)], size: description.nodes }),
    ...(array && { array: firstProgress(array) }),
    ...(description.reserve && { reserved: spanOf(description.reserve) }),
    attempt: 0,
    placement: 'none',
    retried: { nodeLoss: 0, exit: 0 },
    submittedAtMs: event.atMs,
    waitingSinceMs: event.atMs,
    lastNumber: event.number,
  }
}

function reasonOfArray(array: ArrayProgress, held?: JobView['held']): string {
  const progress = progressText(array)
  if (held) return shorten(`${progress}; held: ${held.reason}`)
  const isStalled = runningCountOf(array) === 0 && countOf(array, 'queued') > 0 && array.ranges.length === 0
  return isStalled && array.waitReason ? shorten(`${progress}; ${array.waitReason}`) : progress
}

function settled({ suspending: _suspending, ...view }: JobView): JobView {
  return view
}

/** Resets the state for a new attempt, which also clears any suspension. */
function requeued(view: JobView, atMs: number): JobView {
  const { retrying, startedAtMs: _startedAtMs, suspension: _suspension, ...resized } = settled(view)
  const { growth: _growth, peerListNumber: _peerListNumber, terms: _terms, silences: _silences, ...kept } = resized
  const { count, growth } = sizeForRetry(view, atMs)
  // An owner who restarts a job from its last copy does not want the newer files.
  const unsaved = retrying && retrying.cause !== 'checkpoint' && unsavedAttemptOf(view)
  const faulty = view.units.flatMap(({ exit, node }) => (node && isSetupFailure(exit) ? [node] : []))
  return {
    ...kept,
    state: 'queued',
    placement: 'none',
    units: Array.from({ length: count }, (_, index) => unplaced(index)),
    ...(growth && { growth }),
    ...(unsaved && { unsaved }),
    ...(faulty.length > 0 && { faultyNodes: [...new Set([...(view.faultyNodes ?? []), ...faulty])] }),
    ...(retrying && { retried: retriedOnce(view.retried, retrying.cause), waitingSinceMs: atMs }),
    ...(view.checkpoints && { checkpoints: withoutPending(view.checkpoints) }),
  }
}

function withWarning(view: JobView, event: JobEvent): JobView {
  const text = warningsIn(event).at(-1)
  return text === undefined ? view : { ...view, warning: { attempt: view.attempt, text } }
}

function retriedOnce({ nodeLoss, exit }: RetryCounts, cause: RetryCause): RetryCounts {
  return { nodeLoss: nodeLoss + Number(cause === 'node-loss'), exit: exit + Number(cause === 'exit') }
}

function unplaced(index: number): UnitView {
  return { index, state: 'waiting', reason: 'waiting for a node' }
}

function matchedUnit(jobId: JobId, unit: UnitView, attempt: number, node: PeerId): UnitView {
  const unitId = unitIdOf(jobId, attempt, unit.index)
  return { index: unit.index, state: 'waiting', reason: 'waiting for its node to confirm', node, attempt, unitId }
}

function placedUnit(unit: UnitView, { leaseMs, unleased = [] }: JobEvent & { type: 'placed' }): UnitView {
  const isLeased = leaseMs !== undefined && !unleased.includes(unit.index)
  return { ...unit, state: 'starting', reason: 'its node has confirmed', ...(isLeased && { leaseMs }) }
}

function silencesWith(
  { silences = [] }: JobView,
  latest: Silence & { readonly reason: string },
): NonNullable<JobView['silences']> {
  return [...silences.filter(({ unit }) => unit !== latest.unit), latest]
}

function withUnit(view: JobView, unit: UnitView): JobView {
  const silences = view.silences?.filter((silence) => silence.unit !== unit.index)
  return progressed(
    releaseHeldUnits({ ...view, ...(silences && { silences }), units: view.units.with(unit.index, unit) }),
  )
}

/** Derives a placed job's state and reason from its units. */
function progressed(view: JobView): JobView {
  const units = ownUnits(view)
  const isSuspended = view.suspension?.isOn === true
  const begun: JobState = isSuspended ? 'suspended' : 'running'
  const state = units.every((unit) => unit.state === 'starting' || unit.state === 'waiting') ? view.state : begun
  const { cancelling, retrying, silences } = view
  const stop = cancelling ? `being cancelled: ${cancelling.reason}` : retrying && `restarting: ${retrying.reason}`
  if (stop) return { ...view, state, reason: reasonOfStop(stop, silences) }
  if (view.suspending) {
    const waiting = silences?.[0]?.reason.split(';')[0] ?? 'waiting for its nodes to confirm'
    return { ...view, state, reason: shorten(`${suspendingText(view.suspending)}; ${waiting}`) }
  }
  return { ...view, state, reason: isSuspended ? view.reason : progressOf(view, units) }
}

/** Says why a job stops, and what it waits for if one of its units is on a silent node. */
function reasonOfStop(reason: string, silences: JobView['silences'] = []): string {
  const [silence] = silences.toSorted((one, other) => (other.frozenAtMs ?? 0) - (one.frozenAtMs ?? 0))
  if (!silence) return reason
  // The first clause names the node.
  const [waiting] = silence.reason.split(';')
  const { frozenAtMs } = silence
  const bound =
    frozenAtMs === undefined ? 'may be running until it returns' : `is frozen by ${utcText(frozenAtMs)} at the latest`
  return shorten(`${reason}; ${waiting}, where the job ${bound}`)
}

function progressOf({ reserved, growth, silences }: JobView, units: readonly UnitView[]): string {
  if (silences?.[0]) return silences[0].reason
  const count = (state: UnitState): number => units.filter((unit) => unit.state === state).length
  if (reserved) {
    const keptCount = count('starting') + count('running')
    const wantedCount = units.length + (growth?.count ?? 0)
    const kept = keptCount === wantedCount ? nodeCount(keptCount) : `${keptCount} of ${nodeCount(wantedCount)}`
    return `${kept} reserved ${timesText(reserved)}`
  }
  const counts = (['waiting', 'starting', 'running', 'exited', 'lost'] as const)
    .map((state) => ({ state, count: count(state) }))
    .filter((entry) => entry.count > 0)
    .map((entry) => `${entry.count} ${entry.state}`)
  return `${units.length} ${units.length === 1 ? 'unit' : 'units'}: ${counts.join(', ')}`
}

function nodeCount(count: number): string {
  return count === 1 ? 'one node' : `${count} nodes`
}

function hasInputs({ inputs, description }: JobView): boolean {
  return inputs.length > 0 || description.stage.snapshot !== undefined
}
