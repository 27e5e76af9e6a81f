import type { Crypto, Plain } from '../../../overlay/index.ts'

/**
 * 26 characters of Crockford's base32 in lower case (no i, l, o, u): 130 bits. Any unique prefix names the job. An element of an array is
 * placed and followed as a job of its own, whose id is that of the array with the element's index: `<array>_<index>`.
 */
export type JobId = string

/** `<job>.<attempt>.<index>`: one unit of one attempt to place the job. It runs once at most; a node that only confirmed it may have had to let it go. */
export type UnitId = string

export const JOB_ID_CHARS = 26

const ALPHABET = '0123456789abcdefghjkmnpqrstvwxyz'

/**
 * The id of the job that a signed statement asks for. It follows from the statement, whose nonce makes it unique: sending
 * the same statement twice is one job, and no controller can make two jobs of one signature.
 */
export function jobIdOf(statement: Plain, crypto: Pick<Crypto, 'hash'>): JobId {
  const digest = crypto.hash(['job', statement])
  const id: string[] = []
  let bits = 0
  let held = 0
  for (const byte of digest) {
    held = (held << 8) | byte
    bits += 8
    while (bits >= 5 && id.length < JOB_ID_CHARS) {
      bits -= 5
      id.push(ALPHABET[(held >>> bits) & 31]!)
    }
    held &= (1 << bits) - 1
  }
  return id.join('')
}

export function unitIdOf(jobId: JobId, attempt: number, index: number): UnitId {
  return `${jobId}.${attempt}.${index}`
}

/** Whether it is the id of something that was submitted: a job, or an array as a whole. */
export function isJobId(text: string): boolean {
  return /^[0-9a-hjkmnp-tv-z]{26}$/.test(text)
}

export function elementIdOf(arrayId: JobId, element: number): JobId {
  return `${arrayId}_${element}`
}

/** The array and the index of an element; undefined where the text is no element's id. */
export function parseElementId(text: string): { arrayId: JobId; element: number } | undefined {
  const match = /^([0-9a-hjkmnp-tv-z]{26})_(0|[1-9][0-9]{0,6})$/.exec(text)
  return match ? { arrayId: match[1]!, element: Number(match[2]) } : undefined
}

/** What a user writes for an element, `7m2k_7`, as the beginning of the array's id and what is behind it, `_7`; that is empty for a job. */
export function splitElement(text: string): { submitted: string; element: string } {
  const at = text.indexOf('_')
  return at === -1 ? { submitted: text, element: '' } : { submitted: text.slice(0, at), element: text.slice(at) }
}

/** What was submitted: the array of an element, else the job itself. */
export function submittedIdOf(jobId: JobId): JobId {
  return jobId.slice(0, JOB_ID_CHARS)
}

/** The parts of a unit id; undefined where it is none. */
export function parseUnitId(text: string): { jobId: JobId; attempt: number; index: number } | undefined {
  const match = /^([0-9a-hjkmnp-tv-z]{26}(?:_(?:0|[1-9][0-9]{0,6}))?)\.([1-9][0-9]{0,6})\.(0|[1-9][0-9]{0,6})$/.exec(
    text,
  )
  return match ? { jobId: match[1]!, attempt: Number(match[2]), index: Number(match[3]) } : undefined
}
