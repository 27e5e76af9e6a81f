import { shape, type Plain, type Shape } from '../../../overlay/index.ts'
import { isJobId, parseElementId, parseUnitId } from './ids.ts'

/** Limits and schemas shared by job logs, unit logs and messages. */

/** The maximum number of units in one job. One peer id per unit must fit in a message. */
export const NODES_MAX = 1_000

/** The highest array index. An element id has at most 7 digits for it. */
export const ELEMENT_INDEX_MAX = 9_999_999

/** The maximum length of a reason, which should be one sentence. */
export const REASON_CHARS_MAX = 500

/** The page size for reading a log. */
export const EVENTS_COUNT_MAX = 500

/** The maximum encoded size of a signed request. It must fit in one message together with a gang's peer ids. */
export const STATEMENT_BYTES_MAX = 128 * 1024
/**
 * The maximum size of a submission in a replicated job log. The first event contains the body twice, and must fit in
 * one Raft command (`COMMAND_WEIGHT_MAX`).
 */
export const REPLICATED_STATEMENT_BYTES_MAX = 28 * 1024
/** The maximum size of a batch of events: half a Raft command. A larger event is appended alone. */
export const APPEND_BYTES_MAX = 32 * 1024
const STATEMENT_DEPTH_MAX = 32

/** The maximum number of placement attempts for one job. At over 1 s per attempt, this lasts for more than 3 months. */
const ATTEMPTS_MAX = 9_999_999

/** The shortest lease. A lease is renewed several times per period, so a shorter one would cause constant renewals. */
export const LEASE_MS_MIN = 1_000
export const leaseMs = shape.integer(LEASE_MS_MIN, 366 * 86_400_000)

/** How a worker treats a unit while its controller is unreachable. Without either field, it kills a leased unit. */
export type LeaseTerms = {
  /** How long the unit stays frozen after its lease has expired. */
  readonly frozenMsMax?: number
  /**
   * Set if the unit needs no lease, because no other node could run it or it has no retry left. Silence makes it count as
   * lost only after `frozenMsMax`, if that is set.
   */
  readonly isAwaited?: boolean
}

export const leaseTermsFields = {
  frozenMsMax: shape.optional(leaseMs),
  isAwaited: shape.optional(shape.boolean),
} as const

export const eventNumber = shape.integer(1)
export const wallMs = shape.integer()
export const unitIndex = shape.integer(0, NODES_MAX - 1)
export const attemptNumber = shape.integer(1, ATTEMPTS_MAX)

export const jobId: Shape<string> = (value, path) => {
  if (typeof value !== 'string' || !isJobId(value)) throw shape.malformed(path, 'a job id')
  return value
}

/** The id of a job or an array element. */
export const placedJobId: Shape<string> = (value, path) => {
  if (typeof value !== 'string' || !(isJobId(value) || parseElementId(value))) throw shape.malformed(path, 'a job id')
  return value
}

export const unitId: Shape<string> = (value, path) => {
  if (typeof value !== 'string' || !parseUnitId(value)) throw shape.malformed(path, 'a unit id')
  return value
}

/** Any plain value of limited depth. Its contents are validated when its signature is verified. */
export const statement: Shape<NonNullable<Plain>> = (value, path) => {
  if (value === undefined || value === null || !isPlain(value, STATEMENT_DEPTH_MAX))
    throw shape.malformed(path, 'a plain value')
  return value as NonNullable<Plain>
}

function isPlain(value: unknown, depthLeft: number): boolean {
  if (value === undefined || value === null || typeof value === 'boolean' || typeof value === 'string') return true
  if (typeof value === 'number') return Number.isFinite(value)
  if (value instanceof Uint8Array) return true
  if (typeof value !== 'object' || depthLeft === 0) return false
  return Object.values(value).every((inner) => isPlain(inner, depthLeft - 1))
}

/** Estimates a value's encoded size, without undercounting strings or bytes. Stops once it exceeds `bytesMax`. */
export function plainBytes(value: Plain, bytesMax: number): number {
  if (typeof value === 'string') return HEADER_BYTES + utf8Bytes(value)
  if (value instanceof Uint8Array) return HEADER_BYTES + value.length
  if (typeof value !== 'object' || value === null) return 9
  let bytes = HEADER_BYTES
  for (const [key, inner] of Object.entries(value)) {
    bytes += (Array.isArray(value) ? 0 : HEADER_BYTES + utf8Bytes(key)) + plainBytes(inner as Plain, bytesMax)
    if (bytes > bytesMax) break
  }
  return bytes
}

/** The largest CBOR header for a string, byte string or list shorter than 2^32. */
const HEADER_BYTES = 5

function utf8Bytes(text: string): number {
  let bytes = text.length
  for (let index = 0; index < text.length; index++) {
    const unit = text.charCodeAt(index)
    // Each half of a surrogate pair accounts for 2 of the character's 4 bytes.
    if (unit >= 0x80) bytes += unit >= 0x800 && (unit < 0xd800 || unit > 0xdfff) ? 2 : 1
  }
  return bytes
}

/** A volume directory: the longest `stage.to`, with its placeholders expanded. */
export const publishedTo = shape.text(2_048)

/** `TERM`, `KILL`, `RTMIN+3`: a signal's name without `SIG`. */
export const signalName: Shape<string> = (value, path) => {
  if (typeof value !== 'string' || !/^[A-Z][A-Z0-9+-]{0,11}$/.test(value)) throw shape.malformed(path, 'a signal name')
  return value
}

/** The name of a user event. It follows the rules for label names. */
export const eventName: Shape<string> = (value, path) => {
  if (typeof value !== 'string' || !isEventName(value)) throw shape.malformed(path, 'the name of an event')
  return value
}

export function isEventName(text: string): boolean {
  return /^[A-Za-z0-9][A-Za-z0-9._/-]{0,62}$/.test(text)
}

/** The maximum length of an event's data. Larger data belongs in a file. */
export const EVENT_DATA_CHARS_MAX = 4_096
export const eventData = shape.text(EVENT_DATA_CHARS_MAX)

/** Truncates a reason to `REASON_CHARS_MAX`. */
export function shorten(text: string): string {
  return text.length <= REASON_CHARS_MAX ? text : `${text.slice(0, REASON_CHARS_MAX - 1)}…`
}

export const sha256: Shape<string> = (value, at) => {
  if (typeof value !== 'string' || !/^[0-9a-f]{64}$/.test(value)) throw shape.malformed(at, '64 hexadecimal digits')
  return value
}
