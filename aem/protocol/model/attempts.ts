import type { PeerId } from '../../../overlay/index.ts'
import type { JobEvent } from './events.ts'
import { describeExit } from './exit-text.ts'

/** One placement attempt and its outcome. Times are Unix milliseconds by the controller's clock. */
export interface Attempt {
  /** The attempt number, starting at 1. */
  readonly attempt: number
  readonly atMs: number
  /**
   * - `asking`: waiting for the nodes to confirm.
   * - `placed`: all nodes confirmed.
   * - `given-up`: a node did not confirm.
   * - `retried`: the attempt failed or was preempted, and another follows.
   * - `continued`: another attempt resumes from a checkpoint.
   */
  readonly outcome: 'asking' | 'placed' | 'given-up' | 'retried' | 'continued'
  /** Why the attempt was aborted or followed by another. */
  readonly reason?: string
  /** The units, ordered by index. */
  readonly units: readonly AttemptUnit[]
}

export interface AttemptUnit {
  readonly unit: number
  readonly node: PeerId
  readonly startedAtMs?: number
  readonly endedAtMs?: number
  /** A description of how the unit ended or was lost. */
  readonly end?: string
}

/** Returns all attempts in a job log, oldest first. */
export function attemptsOf(events: readonly JobEvent[]): Attempt[] {
  const attempts = new Map<number, Attempt>()
  let newest: Attempt | undefined
  /** The reason for the checkpoint in progress, if it will end the attempt. */
  let leaving: string | undefined
  const keep = (attempt: Attempt): void => {
    attempts.set(attempt.attempt, attempt)
    newest = attempt
  }
  for (const event of events) {
    const current = 'attempt' in event ? attempts.get(event.attempt) : newest
    if (event.type === 'matched') {
      const units = event.nodes.map((node, unit) => ({ unit, node }))
      keep({ attempt: event.attempt, atMs: event.atMs, outcome: 'asking', units })
    } else if (event.type === 'joining' && event.slot !== undefined) {
      const { attempt, atMs, nodes, slot: unit } = event
      keep({ attempt, atMs, outcome: 'placed', units: nodes.map((node) => ({ unit, node })) })
    } else if (current === undefined) continue
    else if (event.type === 'joining') {
      const joining = event.nodes.map((node, at) => ({ unit: current.units.length + at, node }))
      keep({ ...current, units: [...current.units, ...joining] })
    } else if (event.type === 'placed') keep({ ...current, outcome: 'placed' })
    else if (event.type === 'retrying')
      keep({ ...current, outcome: event.cause === 'checkpoint' ? 'continued' : 'retried', reason: event.reason })
    else if (event.type === 'checkpointing') leaving = event.sequel && event.reason
    else if (event.type === 'checkpointed' && leaving !== undefined)
      keep({ ...current, outcome: 'continued', reason: leaving })
    else if (event.type === 'queued' && current.outcome === 'asking')
      keep({ ...current, outcome: 'given-up', reason: event.reason })
    else if ('unit' in event)
      keep({
        ...current,
        units: current.units.map((unit) => (unit.unit === event.unit ? unitAfter(unit, event) : unit)),
      })
  }
  return [...attempts.values()]
}

type UnitJobEvent = Extract<JobEvent, { readonly unit: number }>

function unitAfter(before: AttemptUnit, event: UnitJobEvent): AttemptUnit {
  if (event.type === 'sampled') return before
  const { endedAtMs: _endedAtMs, end: _end, ...unit } = before
  switch (event.type) {
    case 'unit-started':
      return { ...unit, startedAtMs: event.atMs }
    case 'unit-exited':
      return { ...unit, endedAtMs: event.atMs, end: describeExit(event.exit) }
    case 'unit-lost':
      return { ...unit, endedAtMs: event.atMs, end: `lost: ${event.reason}` }
    case 'unit-found':
      return unit
  }
}
