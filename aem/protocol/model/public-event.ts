import type { LeaseTerms } from '../base/index.ts'
import { isCustodyEvent, type ElementEvent, type JobEvent, type JobEventPayload } from './events.ts'
import { describeExit } from './exit-text.ts'
import { unpackResults, isRangeEvent, type LeasedRange } from './ranges.ts'
import { keptText, suspendingText, updateText } from './event-text.ts'

/**
 * Returns a JSON-safe event that any member may see. It omits the signed request and empties the body, which holds the
 * description. Elements that ran in a range get the same events as any others.
 * An update appears as an event that the owner has sent, and a change of keepers as a note.
 */
export function publicEvent(event: JobEvent): JobEvent {
  if (event.type === 'activated')
    return { type: 'sent', name: 'activated', data: `unit ${event.slot}`, number: event.number, atMs: event.atMs }
  if (event.type === 'key-shared')
    return { type: 'sent', name: 'key-shared', data: '', number: event.number, atMs: event.atMs }
  if (isRangeEvent(event) || isCustodyEvent(event) || event.type === 'leased')
    return { type: 'elements', events: elementEventsIn(event), number: event.number, atMs: event.atMs }
  if (event.type === 'updated')
    return {
      type: 'sent',
      name: 'updated',
      data: updateText(event),
      by: event.by,
      number: event.number,
      atMs: event.atMs,
    }
  if (event.type === 'suspending')
    return { type: 'delayed', reason: suspendingText(event), number: event.number, atMs: event.atMs }
  if (event.type === 'kept') return { type: 'delayed', reason: keptText(event), number: event.number, atMs: event.atMs }
  if (event.type === 'elements')
    return { ...event, events: event.events.map((one) => ({ ...one, event: publicEvent(one.event) })) }
  if (event.type !== 'submitted' && event.type !== 'moved') return event
  const { statement: _statement, ...visible } = event
  if (visible.type === 'moved') return visible
  const { wraps: _wraps, ...submitted } = visible
  return { ...submitted, body: {} }
}

/** Returns whether a log entry updates its job or an element. */
export function hasUpdate(entry: JobEvent): boolean {
  return entry.type === 'updated' || (entry.type === 'elements' && entry.events.some(({ event }) => hasUpdate(event)))
}

/** Returns the element events in one entry of an array's log, or only those of one element. */
export function elementEventsIn(entry: JobEvent, only?: number): readonly ElementEvent[] {
  const isWanted = ({ element }: { readonly element: number }): boolean => element === (only ?? element)
  if (entry.type === 'elements') return entry.events.filter(isWanted)
  if (entry.type !== 'range-finished' || (only !== undefined && !entry.results.includes(`${only},`))) return []
  const unit = { unit: 0, node: entry.node, attempt: 1 }
  return unpackResults(entry.results)
    .filter(isWanted)
    .flatMap(({ element, code, empty, agoMs, ranMs, usage }) => {
      const atMs = Math.max(0, entry.atMs - agoMs)
      const exit = { kind: 'exited', code } as const
      const events: JobEvent[] = [
        ...placedInRange(entry, Math.max(0, atMs - ranMs), { type: 'unit-started', ...unit }),
        { type: 'unit-exited', ...unit, exit, usage, ...(empty.length > 0 && { empty }), number: 5, atMs },
        { ...endOf(code), number: 6, atMs },
      ]
      return events.map((event) => ({ element, event }))
    })
}

/** Returns the events that place a leased element on its range's node, followed by `next` if it is given. */
export function placedInRange(
  { node, leaseMs, terms }: Pick<LeasedRange, 'node' | 'leaseMs'> & { readonly terms?: LeaseTerms | undefined },
  atMs: number,
  next?: JobEventPayload,
): JobEvent[] {
  return [
    { type: 'matched', attempt: 1, nodes: [node], number: 2, atMs },
    { type: 'placed', attempt: 1, leaseMs, ...(terms && { terms }), number: 3, atMs },
    ...(next ? [{ ...next, number: 4, atMs }] : []),
  ]
}

/** Returns the last event of an element whose only unit exited with this code. */
export function endOf(code: number): JobEventPayload {
  return code === 0
    ? { type: 'ended', state: 'done', exitCode: 0, reason: 'every unit exited with 0' }
    : { type: 'ended', state: 'failed', exitCode: code, reason: `unit 0: ${describeExit({ kind: 'exited', code })}` }
}
