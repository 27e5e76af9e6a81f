// Learns a machine's availability from its own uptime. It is quick to conclude that the machine sleeps and slow to
// conclude that it does not, because votes on a machine that sleeps block other machines.
import { UNKNOWN_AVAILABILITY, type Availability } from './availability.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
/** Shorter absences, such as reboots and upgrades, are ignored. */
export const RESTART_MS_MAX = HOUR_MS / 4
/** The recent downtime that makes a machine `sometimes`: less than a night, and more than most repairs. */
const NIGHT_MS = 4 * HOUR_MS
/** The uninterrupted uptime that makes a machine `always`. One that has slept must also last through a weekend. */
const PROOF_MS = { unknown: 3 * DAY_MS, sometimes: 8 * DAY_MS, always: Infinity } as const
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
}

export const NO_UPTIME: Uptime = { kind: 'unknown', share: UNKNOWN_AVAILABILITY.share, upMs: 0, downMs: 0, streakMs: 0 }

/** Adds a period in which the machine was up. */
export function recordUptime(before: Uptime, elapsedMs: number): Uptime {
  const after = { ...addPeriod(before, 'upMs', elapsedMs), streakMs: before.streakMs + elapsedMs }
  return after.streakMs >= PROOF_MS[after.kind] ? { ...after, kind: 'always', share: 1, downMs: 0 } : updateShare(after)
}

/** Adds one whole period in which the machine was off or suspended, or its daemon was stopped. */
export function recordDowntime(before: Uptime, elapsedMs: number): Uptime {
  if (elapsedMs < RESTART_MS_MAX) return before
  const kind = before.downMs + elapsedMs >= NIGHT_MS ? 'sometimes' : before.kind
  const after = { ...addPeriod(before, 'downMs', elapsedMs), kind, streakMs: 0 }
  return updateShare(after, kind === before.kind ? SHARE_CHANGE_MIN : 0)
}

/** Returns the availability to advertise. The owner's setting takes precedence over what was learned. */
export function estimateAvailability({ kind, share }: Uptime, setting: AvailabilitySetting = 'auto'): Availability {
  if (setting === 'auto') return { kind, share, isStated: false }
  return { kind: setting, share: setting === 'always' ? 1 : share, isStated: true }
}

function addPeriod(before: Uptime, field: 'upMs' | 'downMs', elapsedMs: number): Uptime {
  const weight = Math.exp(-elapsedMs / MEMORY_MS)
  const decayed = { ...before, upMs: weight * before.upMs, downMs: weight * before.downMs }
  return { ...decayed, [field]: decayed[field] + (1 - weight) * MEMORY_MS }
}

function updateShare(uptime: Uptime, changeMin: number = SHARE_CHANGE_MIN): Uptime {
  const measured = uptime.upMs / (uptime.upMs + uptime.downMs)
  const hasChanged = uptime.kind === 'sometimes' && Math.abs(measured - uptime.share) >= changeMin
  return hasChanged ? { ...uptime, share: Math.round(20 * measured) / 20 } : uptime
}
