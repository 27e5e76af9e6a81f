// Guesses whether a machine stays up from what can be seen at its first start. A wrong `always` is the costly error,
// because such a machine may hold a group's only vote, so the signs of sleep are checked first.
import { UNKNOWN_AVAILABILITY, type Availability } from './availability.ts'

const DAY_MS = 86_400_000
/** The uninterrupted uptime that makes a machine `always`. One that may sleep must also last through a weekend. */
export const PROOF_MS = { unknown: 3 * DAY_MS, sometimes: 8 * DAY_MS } as const
/** The typical share of time for which such a machine is up. */
const SHARES = { laptop: 0.2, desktop: 0.4 } as const

/** What a machine shows of how it is used. A sign that cannot be read is left out. */
export interface MachineSigns {
  /** Whether a battery powers the machine itself. */
  readonly hasBattery?: boolean
  /** A virtual machine has none. */
  readonly chassis?: 'portable' | 'desktop' | 'server'
  /** Whether it has a graphical session or a display manager. */
  readonly hasDesktop?: boolean
  /** Whether it has been suspended since it booted. */
  readonly hasSuspended?: boolean
  /** The time since it booted. */
  readonly uptimeMs?: number
  /** A container sees its host's hardware and uptime, but not its desktop, and may be stopped long before the host. */
  readonly isContainer?: boolean
}

export interface AvailabilityGuess extends Pick<Availability, 'kind' | 'share'> {
  /** A clause for users, such as `it has a battery`. */
  readonly reason: string
}

/** Returns the availability that the signs suggest, which is `unknown` if they suggest nothing. */
export function guessAvailability(signs: MachineSigns): AvailabilityGuess {
  const { chassis, uptimeMs = 0 } = signs
  if (signs.hasBattery) return { kind: 'sometimes', share: SHARES.laptop, reason: 'it has a battery' }
  if (chassis === 'portable') return { kind: 'sometimes', share: SHARES.laptop, reason: 'it is a laptop' }
  if (signs.hasSuspended) return { kind: 'sometimes', share: SHARES.desktop, reason: 'it has been suspended' }
  if (signs.isContainer) return { kind: 'unknown', share: UNKNOWN_AVAILABILITY.share, reason: 'it is a container' }
  if (uptimeMs >= PROOF_MS[signs.hasDesktop ? 'sometimes' : 'unknown'])
    return { kind: 'always', share: 1, reason: `it has been up for ${Math.floor(uptimeMs / DAY_MS)} days` }
  if (signs.hasDesktop) return { kind: 'sometimes', share: SHARES.desktop, reason: 'it runs a desktop' }
  if (chassis === 'server') return { kind: 'always', share: 1, reason: 'it is a server' }
  if (chassis === 'desktop') return { kind: 'always', share: 1, reason: 'it has no battery and no desktop' }
  return { kind: 'unknown', share: UNKNOWN_AVAILABILITY.share, reason: 'nothing shows whether it stays up' }
}
