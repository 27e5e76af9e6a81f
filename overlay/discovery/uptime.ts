// Learns a machine's availability from its own uptime. It is quick to conclude that the machine sleeps and slow to
// conclude that it does not, because votes on a machine that sleeps block other machines. Until it has concluded
// anything, a guess stands in.
import { guessAvailability, PROOF_MS, type AvailabilityGuess } from './availability-guess.ts'
import { UNKNOWN_AVAILABILITY, type Availability } from './availability.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
/** Shorter absences, such as reboots and upgrades, are ignored. */
export const RESTART_MS_MAX = HOUR_MS / 4
/** The recent downtime that makes a machine `sometimes`: less than a night, and more than most repairs. */
const NIGHT_MS = 4 * HOUR_MS
/** The same for an `always` machine. One planned outage stays below it, and two short nights do not. */
const OUTAGE_MS = 8 * HOUR_MS
/** The time constant with which the past is forgotten. */
const MEMORY_MS = 7 * DAY_MS
/** How far the measured share must move before the advertised one follows. It exceeds the swing of an office week. */
const SHARE_CHANGE_MIN = 0.15

export const AVAILABILITY_SETTINGS = ['always', 'sometimes', 'auto'] as const
export type AvailabilitySetting = (typeof AVAILABILITY_SETTINGS)[number]

/** A summary of a machine's recent past, and the conclusion drawn from it. */
export interface Uptime extends Pick<Availability, 'kind' | 'share'> {
  /** The time spent up and down, with exponential decay. */
  readonly upMs: number
  readonly downMs: number
  /** The uptime since the last absence. */
  readonly streakMs: number
  /** Why `kind` was guessed. It is absent once the uptime has confirmed or corrected the guess. */
  readonly guessReason?: string
}

export const NO_UPTIME: Uptime = { kind: 'unknown', share: UNKNOWN_AVAILABILITY.share, upMs: 0, downMs: 0, streakMs: 0 }

/** Takes a guess if nothing is known yet, or if it casts doubt on a guessed `always`. */
export function recordGuess(before: Uptime, { kind, share, reason }: AvailabilityGuess): Uptime {
  const isDoubted = before.kind === 'always' && before.guessReason !== undefined && kind === 'sometimes'
  const isTaken = before.kind === 'unknown' ? kind !== 'unknown' : isDoubted
  return isTaken ? { ...before, kind, share, guessReason: reason } : before
}

/** Notes a suspend, however short. A machine that stays up is never suspended, so this ends `always` at once. */
export function recordSuspend(before: Uptime): Uptime {
  if (before.kind === 'sometimes') return { ...before, streakMs: 0 }
  return recordGuess({ ...before, kind: 'unknown', streakMs: 0 }, guessAvailability({ hasSuspended: true }))
}

/** Adds a period in which the machine was up. */
export function recordUptime(before: Uptime, elapsedMs: number): Uptime {
  const after = { ...addPeriod(before, 'upMs', elapsedMs), streakMs: before.streakMs + elapsedMs }
  if (after.kind === 'always') return after.streakMs >= PROOF_MS.unknown ? withoutGuess(after) : after
  if (after.streakMs < PROOF_MS[after.kind]) return updateShare(after)
  return { ...withoutGuess(after), kind: 'always', share: 1, downMs: 0 }
}

/** Adds one whole period in which the machine was off or suspended, or its daemon was stopped. */
export function recordDowntime(before: Uptime, elapsedMs: number): Uptime {
  if (elapsedMs < RESTART_MS_MAX) return before
  const after = { ...addPeriod(before, 'downMs', elapsedMs), streakMs: 0 }
  if (before.downMs + elapsedMs < (before.kind === 'always' ? OUTAGE_MS : NIGHT_MS)) return updateShare(after)
  return updateShare({ ...withoutGuess(after), kind: 'sometimes' }, before.kind === 'sometimes' ? SHARE_CHANGE_MIN : 0)
}

/** Returns the availability to advertise. The owner's setting takes precedence over what was learned. */
export function estimateAvailability(uptime: Uptime, setting: AvailabilitySetting = 'auto'): Availability {
  const { kind, share, guessReason } = uptime
  if (setting === 'auto') return { kind, share, isStated: false, ...(guessReason !== undefined && { isGuessed: true }) }
  return { kind: setting, share: setting === 'always' ? 1 : share, isStated: true }
}

function withoutGuess({ kind, share, upMs, downMs, streakMs }: Uptime): Uptime {
  return { kind, share, upMs, downMs, streakMs }
}

function addPeriod(before: Uptime, field: 'upMs' | 'downMs', elapsedMs: number): Uptime {
  const weight = Math.exp(-elapsedMs / MEMORY_MS)
  const decayed = { ...before, upMs: weight * before.upMs, downMs: weight * before.downMs }
  return { ...decayed, [field]: decayed[field] + (1 - weight) * MEMORY_MS }
}

function updateShare(uptime: Uptime, changeMin: number = SHARE_CHANGE_MIN): Uptime {
  // A machine that has yet to spend a night off would measure 100%.
  if (uptime.guessReason !== undefined) return uptime
  const measured = uptime.upMs / (uptime.upMs + uptime.downMs)
  const hasChanged = uptime.kind === 'sometimes' && Math.abs(measured - uptime.share) >= changeMin
  return hasChanged ? { ...uptime, share: Math.round(20 * measured) / 20 } : uptime
}
