import { bytesText, listText, type UnitUsage } from '../base/index.ts'
import { timesText, CHANGE_NAMES, changedFields, type Amendment } from '../jobspec/index.ts'
import type { JobEvent } from './events.ts'

/** How a client shows the ids and measurements in an event. */
export interface EventFormat {
  readonly node: (id: string) => string
  readonly member: (id: string) => string
  readonly job: (id: string) => string
  readonly usage: (usage: UnitUsage) => string
}

/** Describes an event in one line. */
export function eventText(event: JobEvent, format: EventFormat): string {
  switch (event.type) {
    case 'submitted':
      return `by ${format.member(event.owner)} at ${format.node(event.controller)}`
    case 'queued':
      return event.warning === undefined ? event.reason : `${event.reason}; ${event.warning}`
    case 'matched':
      return `attempt ${event.attempt}: ${event.nodes.map(format.node).join(' ')}`
    case 'placed':
      return `attempt ${event.attempt}: confirmed by all nodes`
    case 'unit-started':
      return `unit ${event.unit} on ${format.node(event.node)}`
    case 'unit-exited':
      return `unit ${event.unit} on ${format.node(event.node)}: ${exitText(event.exit)}${event.usage ? `; ${format.usage(event.usage)}` : ''}`
    case 'sampled':
      return `unit ${event.unit} on ${format.node(event.node)}: ${format.usage(event.usage)}`
    case 'unit-lost':
    case 'unit-found':
      return `unit ${event.unit} on ${format.node(event.node)}: ${event.reason}`
    case 'resized':
      return event.reason === undefined
        ? resizeText(event)
        : `replacing unit ${event.units.join(', ')}: ${event.reason}`
    case 'activated':
      return `unit ${event.slot}`
    case 'compacted':
      return 'saved the state of the service, so that older events can be deleted'
    case 'joining':
      return `requested more units from ${event.nodes.map(format.node).join(' ')}`
    case 'joined':
      return `unit ${event.units.join(', ')}`
    case 'awaited':
      return `job ${format.job(event.job)} has ${event.state === 'running' ? 'started' : `ended: ${event.state}`}`
    case 'updated':
      return updateText(event)
    case 'leased':
      return leaseText(event)
    case 'suspending':
      return suspendingText(event)
    case 'kept':
      return keptText(event)
    case 'key-shared':
      return 'further machines can read it'
    case 'eligible':
      return 'its start conditions are met'
    case 'taken-over':
      return `by ${format.node(event.controller)} from ${format.node(event.from)}`
    case 'released':
      return `by ${format.member(event.by)}`
    case 'resumed':
      return 'by its owner'
    case 'signalled':
      return `${event.signal} to unit ${event.units.join(', ')}`
    case 'sent':
      return `${event.name}${event.fromUnit === undefined ? '' : ` by unit ${event.fromUnit}`}: ${event.data}`
    case 'retrying':
      return `retrying after attempt ${event.attempt}: ${event.reason}`
    case 'moved':
      return `${timesText(event.reserved)}: confirmed by all nodes`
    case 'checkpointing':
      return `checkpoint ${event.checkpoint}: ${event.reason}`
    case 'checkpointed':
      return `checkpoint ${event.checkpoint}: ${bytesText(event.bytes)} from ${unitsText(event.unitsCount)}${event.note ? `; ${event.note}` : ''}`
    case 'checkpoint-failed':
      return event.warning ?? `checkpoint ${event.checkpoint} failed, the job continues: ${event.reason}`
    case 'delayed':
    case 'held':
    case 'suspended':
    case 'cancelling':
      return event.reason
    case 'ended':
      return `${event.state}, exit status ${event.exitCode}: ${event.reason}`
    case 'range-leased':
    case 'range-returned':
      return `elements ${event.indexes}`
    case 'custody':
    case 'fetched':
      return 'a change in who holds the results'
    case 'grants-ended':
      return 'its access to volumes has ended'
    case 'range-finished':
      return 'results of leased elements'
    case 'elements':
      return `events from ${new Set(event.events.map(({ element }) => element)).size} elements`
  }
}

/** Names the fields that differ from the submission. Their values are private. */
export function updateText({ revision, changes }: Amendment): string {
  return `revision ${revision} sets its ${listText(changedFields({}, changes).map((name) => CHANGE_NAMES[name]))}`
}

function unitsText(count: number): string {
  return count === 1 ? '1 unit' : `${count} units`
}

function resizeText({ missing, units, fromUnit }: Extract<JobEvent, { type: 'resized' }>): string {
  const parts = [
    missing === 0 ? '' : `${missing} more requested`,
    units.length === 0 ? '' : `unit ${units.join(', ')} released`,
    missing + units.length === 0 ? 'no more units requested' : '',
  ]
  const what = parts.filter((part) => part !== '').join('; ')
  return fromUnit === undefined ? what : `${what}, by unit ${fromUnit}`
}

function exitText(exit: Extract<JobEvent, { type: 'unit-exited' }>['exit']): string {
  if (exit.kind === 'exited') return `exit status ${exit.code}`
  if (exit.kind === 'signalled') return `signal ${exit.signal}${exit.reason === undefined ? '' : `: ${exit.reason}`}`
  return 'reason' in exit ? `${exit.kind}: ${exit.reason}` : exit.kind
}

function leaseText({ leaseMs }: { readonly leaseMs: number }): string {
  return `the job may now run for up to ${Math.ceil(leaseMs / 60_000)} min without contact, before it is frozen or moved`
}

export function suspendingText({ isOn }: { readonly isOn: boolean }): string {
  return isOn ? 'being suspended' : 'being resumed'
}

export function keptText({ keepers, checkpoint }: JobEvent & { readonly type: 'kept' }): string {
  const subject = checkpoint === undefined ? 'its inputs are' : `checkpoint ${checkpoint} is`
  return `${subject} stored on ${keepers.length === 1 ? 'one machine' : `${keepers.length} machines`}`
}

/** The reason of the hold that stands in for a suspension after the attempt has ended. */
export const SUSPENDED_HOLD = 'it was suspended when its last attempt ended; `roost job resume` starts it again'
