import type { Crypto, Plain } from '../../../overlay/index.ts'

/**
 * A job id: 130 bits as 26 characters of lower-case Crockford base32 (no i, l, o or u). Any unique prefix identifies
 * the job. An array element is scheduled as a job of its own, with the id `<array>_<index>`.
 */
export type JobId = string

/**
 * A unit id: `<job>.<attempt>.<index>`. A unit runs at most once. It may be confirmed and then released without
 * running.
 */
export type UnitId = string

export const JOB_ID_CHARS = 26

export const ID_ALPHABET = '0123456789abcdefghjkmnpqrstvwxyz'

/**
 * Derives a job id from a signed submission, whose nonce makes it unique. Resending a submission therefore gives the
 * same job, and a controller cannot create two jobs from one signature.
 */
export function jobIdOf(statement: Plain, crypto: Pick<Crypto, 'hash'>): JobId {
  const { countersigner, grant, certificate } = (statement ?? {}) as Readonly<Record<string, Plain>>
  // A member's request has a certificate, and keeps its id whatever other fields it has.
  const isChild = countersigner !== undefined && certificate instanceof Uint8Array && certificate.length === 0
  return isChild ? childIdOf(grant, crypto.hash(statement), crypto) : encodeId(crypto.hash(['job', statement]))
}

/** Derives the id of a job that a job submitted, from the owner's grant and the digest of the submission. */
export function childIdOf(grant: Plain, digest: Uint8Array, crypto: Pick<Crypto, 'hash'>): JobId {
  return encodeId(crypto.hash(['child', grant ?? null, digest]))
}

function encodeId(digest: Uint8Array): JobId {
  const id: string[] = []
  let bits = 0
  let held = 0
  for (const byte of digest) {
    held = (held << 8) | byte
    bits += 8
    while (bits >= 5 && id.length < JOB_ID_CHARS) {
      bits -= 5
      id.push(ID_ALPHABET[(held >>> bits) & 31]!)
    }
    held &= (1 << bits) - 1
  }
  return id.join('')
}

export function unitIdOf(jobId: JobId, attempt: number, index: number): UnitId {
  return `${jobId}.${attempt}.${index}`
}

/** Returns whether the text is the id of a job or a whole array, as opposed to an element. */
export function isJobId(text: string): boolean {
  return /^[0-9a-hjkmnp-tv-z]{26}$/.test(text)
}

export function elementIdOf(arrayId: JobId, element: number): JobId {
  return `${arrayId}_${element}`
}

/** Parses an array element's id. Returns undefined for any other text. */
export function parseElementId(text: string): { arrayId: JobId; element: number } | undefined {
  const match = /^([0-9a-hjkmnp-tv-z]{26})_(0|[1-9][0-9]{0,6})$/.exec(text)
  return match ? { arrayId: match[1]!, element: Number(match[2]) } : undefined
}

/** Splits `7m2k_7` into the id prefix `7m2k` and the suffix `_7`. The suffix is empty for an ordinary job. */
export function splitElement(text: string): { submitted: string; element: string } {
  const at = text.indexOf('_')
  return at === -1 ? { submitted: text, element: '' } : { submitted: text.slice(0, at), element: text.slice(at) }
}

/** Returns the array's id for an element, and the id itself for any other job. */
export function submittedIdOf(jobId: JobId): JobId {
  return jobId.slice(0, JOB_ID_CHARS)
}

/** Parses a unit id. Returns undefined if it is invalid. */
export function parseUnitId(text: string): { jobId: JobId; attempt: number; index: number } | undefined {
  const match = /^([0-9a-hjkmnp-tv-z]{26}(?:_(?:0|[1-9][0-9]{0,6}))?)\.([1-9][0-9]{0,6})\.(0|[1-9][0-9]{0,6})$/.exec(
    text,
  )
  return match ? { jobId: match[1]!, attempt: Number(match[2]), index: Number(match[3]) } : undefined
}
