import type { UnitExit } from '../base/index.ts'
import { isFinal, type JobEvent, type JobState } from './events.ts'
import { describeExit } from './exit-text.ts'

/**
 * Makes the view of a job that members other than its owner and the admins get. The text of a failure, a cancellation
 * or a warning can quote a URL, a path or a build's output, so it is replaced, as is the data of custom events. States, exit codes and signals remain.
 */

const ONLY_OWNER = 'only its owner and admins see'
const HIDDEN = `${ONLY_OWNER} why`
/** The events that `publicEvent` presents as custom ones. */
const OWN_EVENTS = ['activated', 'updated']

/** Matches a reason up to where it starts to quote a failure. */
const BEFORE_FAILURE =
  /^.*?(?:being cancelled|restarting|attempt \d+ (?:failed|ended)|unhealthy|no check has passed yet)(?=: )|^.*?replacing unit \d+/s
/** Matches a final reason that only repeats the exit code. */
const PLAIN_EXIT = /^unit \d+: exited with \d+(?: \(from a shell, this means signal \w+\))?$/

interface Explained {
  readonly reason: string
}

interface ExplainedUnit extends Explained {
  readonly exit?: UnitExit | undefined
}

/** The fields of a job, or of its summary, that can tell why it failed. */
interface ExplainedJob extends Explained {
  readonly state: JobState
  readonly units?: readonly Explained[] | undefined
  readonly retrying?: Explained | undefined
  readonly cancelling?: Explained | undefined
  readonly warning?: { readonly text: string } | undefined
}

export function hideFailure<Job extends ExplainedJob>(job: Job): Job {
  const { state, reason, units, retrying, cancelling, warning } = job
  return {
    ...job,
    reason: publicReason(reason, state),
    ...(units && { units: units.map(hideUnitFailure) }),
    ...(retrying && { retrying: { ...retrying, reason: HIDDEN } }),
    ...(cancelling && { cancelling: { ...cancelling, reason: HIDDEN } }),
    ...(warning && { warning: { ...warning, text: HIDDEN } }),
  }
}

export function hideEventFailure(given: JobEvent): JobEvent {
  const event = 'warning' in given && given.warning !== undefined ? { ...given, warning: HIDDEN } : given
  switch (event.type) {
    case 'ended':
      return { ...event, reason: publicReason(event.reason, event.state) }
    case 'queued':
      return { ...event, reason: publicReason(event.reason) }
    case 'retrying':
    case 'cancelling':
    case 'checkpoint-failed':
    case 'resized':
      return event.reason === undefined ? event : { ...event, reason: HIDDEN }
    case 'sent':
      return !event.data || (OWN_EVENTS.includes(event.name) && event.fromUnit === undefined)
        ? event
        : { ...event, data: `${ONLY_OWNER} this` }
    case 'unit-exited':
      return { ...event, exit: hideExitReason(event.exit) }
    case 'compacted':
      return { ...event, snapshot: { ...event.snapshot, units: event.snapshot.units.map(hideUnitFailure) } }
    case 'elements':
      return { ...event, events: event.events.map((one) => ({ ...one, event: hideEventFailure(one.event) })) }
    default:
      return event
  }
}

export function hideExitReason(exit: UnitExit): UnitExit {
  return 'reason' in exit && exit.reason !== undefined ? { ...exit, reason: HIDDEN } : exit
}

/** Returns whether something has been taken from a job or an event. */
export function hasHiddenFailure(shown: JobEvent | ExplainedJob): boolean {
  return JSON.stringify(shown).includes(ONLY_OWNER)
}

function hideUnitFailure<Unit extends ExplainedUnit>(unit: Unit): Unit {
  if (!unit.exit) return { ...unit, reason: publicReason(unit.reason) }
  const exit = hideExitReason(unit.exit)
  return { ...unit, exit, reason: describeExit(exit) }
}

function publicReason(reason: string, state: JobState = 'running'): string {
  if (isFinal(state)) return state === 'done' || PLAIN_EXIT.test(reason) ? reason : HIDDEN
  const before = BEFORE_FAILURE.exec(reason)?.[0]
  return before === undefined ? reason : `${before}: ${HIDDEN}`
}
