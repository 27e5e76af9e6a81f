import { StateFile } from '../../lib/common/disk/index.ts'
import type { LentResource, OfferLimits, Pause } from '../../overlay/contract/index.ts'
import { shape } from '../../overlay/index.ts'
import { CONDITION_CHARS_MAX, expandHours } from './condition.ts'

/** What a machine's owner has chosen to lend, and when. */
export interface Offer extends OfferLimits {
  /** A condition (condition.ts). While it is false, the machine is paused. */
  readonly when?: string | undefined
  /** How long jobs stay suspended before they are moved. */
  readonly moveAfterMs?: number | undefined
  /** How long a condition on the load must hold before jobs resume. */
  readonly resumeAfterMs?: number | undefined
}

/** Changes to an offer. `null` removes one value, and `reset` removes all that are not given. */
export type OfferChange = { readonly [Key in keyof Offer]?: Offer[Key] | null } & {
  readonly reset?: boolean | undefined
}

export interface PauseRequest {
  readonly forMs?: number | undefined
  readonly moveAfterMs?: number | undefined
}

export interface LendingReport {
  readonly offer: Offer & { readonly moveAfterMs: number; readonly resumeAfterMs: number }
  /** Whether paused jobs that are better off waiting may stay after `moveAfterMs`. */
  readonly isFlexible?: boolean
  readonly resources: Readonly<Partial<Record<'cores' | 'memory' | 'gpus' | 'disk', LentResource>>>
  /** The most that the file store may hold. */
  readonly storeBytes: number
  readonly pause?: Pause
  readonly guestPriority?: string | undefined
  readonly suspendedCount: number
  /** The latest values of the names in the condition. */
  readonly readings: Readonly<Record<string, number | boolean>>
  readonly warnings: string[]
}

export interface StoredOffer {
  readonly offer: Offer
  /** Set by `roost node pause`. */
  readonly pause?: { readonly untilMs?: number | undefined; readonly moveAtMs: number } | undefined
}

const amount = shape.optional(shape.integer())
const storedOffer = shape.record({
  offer: shape.record({
    cores: amount,
    memoryBytes: amount,
    gpus: amount,
    diskBytes: amount,
    when: shape.optional(shape.text(CONDITION_CHARS_MAX)),
    moveAfterMs: amount,
    resumeAfterMs: amount,
  }),
  pause: shape.optional(shape.record({ untilMs: amount, moveAtMs: shape.integer() })),
})

export function changeOffer(offer: Offer, { reset, ...change }: OfferChange): Offer {
  const changed = { ...(!reset && offer), ...change, ...(change.when && { when: expandHours(change.when) }) }
  return Object.fromEntries(Object.entries(changed).filter(([, value]) => value !== null))
}

/** Declares the file that holds the offer. A missing file means no limits. */
export function offerFile(path: string): StateFile<StoredOffer> {
  return new StateFile<StoredOffer>({
    path,
    parse: (value) => storedOffer(value, 'offer'),
    onDamage: { type: 'refuse', remedy: 'set it again with `roost node offer`' },
    encode: (stored) => `${JSON.stringify(storedOffer(stored, 'offer'), undefined, 2)}\n`,
  })
}
