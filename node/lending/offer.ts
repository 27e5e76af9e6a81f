import { StateFile } from '../../lib/common/disk/index.ts'
import type { Eviction, LentResource, OfferLimits, Pause } from '../../overlay/contract/index.ts'
import { RoostError, shape } from '../../overlay/index.ts'
import { CONDITION_CHARS_MAX, expandHours } from './condition.ts'

/** What a machine's owner has chosen to lend, and when. */
export interface Offer extends OfferLimits {
  /** A condition (condition.ts). While it is false, the machine is paused. */
  readonly when?: string | undefined
  /** Whether the owner's own jobs run whatever the condition says. */
  readonly exemptsOwner?: boolean | undefined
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

export interface EvictionRequest {
  /** A job's id, or a prefix of it. */
  readonly jobId: string
  /** How long the job must stay away. 0 lets it return. */
  readonly forMs?: number | undefined
}

export interface LendingReport {
  readonly offer: Offer & { readonly moveAfterMs: number; readonly resumeAfterMs: number }
  readonly exemptsOwner?: boolean
  readonly evictions?: Eviction[]
  /** Whether paused jobs that are better off waiting may stay after `moveAfterMs`. */
  readonly isFlexible?: boolean
  readonly resources: Readonly<Partial<Record<'cores' | 'memory' | 'gpus' | 'disk', LentResource>>>
  /** The most that the file store may hold. */
  readonly storeBytes: number
  readonly pause?: Pause
  /** Why the machine accepts no jobs, although it is not paused. */
  readonly refusal?: string
  readonly guestPriority?: string | undefined
  readonly suspendedCount: number
  /** The latest values of the names in the condition. */
  readonly readings: Readonly<Record<string, number | boolean>>
  readonly warnings: string[]
}

export interface StoredOffer {
  readonly offer: Offer
  readonly evictions?: readonly Eviction[] | undefined
  /** Set by `roost node pause`. */
  readonly pause?: { readonly untilMs?: number | undefined; readonly moveAtMs: number } | undefined
}

const EVICTION_MS = 3_600_000
/** Beyond this many evictions, the oldest ends early. */
const EVICTIONS_COUNT_MAX = 1_000

const amount = shape.optional(shape.integer())
const storedOffer = shape.record({
  offer: shape.record({
    cores: amount,
    memoryBytes: amount,
    gpus: amount,
    diskBytes: amount,
    when: shape.optional(shape.text(CONDITION_CHARS_MAX)),
    exemptsOwner: shape.optional(shape.boolean),
    moveAfterMs: amount,
    resumeAfterMs: amount,
  }),
  evictions: shape.optional(
    shape.list(shape.record({ job: shape.text(64), untilMs: shape.integer() }), EVICTIONS_COUNT_MAX),
  ),
  pause: shape.optional(shape.record({ untilMs: amount, moveAtMs: shape.integer() })),
})

export function changeOffer(offer: Offer, { reset, ...change }: OfferChange): Offer {
  const changed = { ...(!reset && offer), ...change, ...(change.when && { when: expandHours(change.when) }) }
  return Object.fromEntries(Object.entries(changed).filter(([, value]) => value !== null))
}

/** Adds, extends or ends an eviction. Throws unless the request names one job that is running or already evicted. */
export function changeEvictions(
  evictions: readonly Eviction[],
  { jobId: text, forMs = EVICTION_MS }: EvictionRequest,
  { running, nowMs }: { readonly running: readonly string[]; readonly nowMs: number },
): Eviction[] {
  // The next element would take an evicted one's place, so the whole array goes.
  const prefix = text.toLowerCase().replace(/(?<=.)_\d+$/, '')
  const [job, other] = new Set([...running, ...evictions.map((one) => one.job)].filter((id) => id.startsWith(prefix)))
  const hint = 'take its id from `roost node jobs`; an attached process cannot be evicted'
  if (job === undefined) throw new RoostError('JOB_NOT_FOUND', `no job "${text}" runs on this machine`, { hint })
  if (other !== undefined) throw new RoostError('ID_AMBIGUOUS', `"${text}" matches several jobs`, { hint })
  const others = evictions.filter((one) => one.job !== job)
  return forMs === 0 ? others : [...others, { job, untilMs: nowMs + forMs }].slice(-EVICTIONS_COUNT_MAX)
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
