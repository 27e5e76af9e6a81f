import { ID_ALPHABET, parseElementId, type JobId } from './ids.ts'

/**
 * Integer aliases of job ids, for scripts that do arithmetic on `SLURM_JOB_ID`. A grid has no central counter, so a
 * job's number is the first 30 bits of its id, plus an offset that gives it ten digits and keeps it below 2^31. Two
 * jobs can have the same number, so a lookup must check that it has only one match.
 */
const NUMBER_MIN = 1_000_000_000
const NUMBERS_COUNT = 2 ** 30

/**
 * Array elements are numbered after their array, wrapping around within a block of this size. The block is given by
 * the first two characters of the id, so a lookup only has to examine the jobs with that prefix.
 */
const BLOCK_SIZE = 2 ** 20

/** The highest array index that an element id can hold. */
const INDEX_MAX = 9_999_999

/** Returns the number of a job, an array or an array element. */
export function jobNumberOf(jobId: JobId): number {
  let bits = 0
  for (const char of jobId.slice(0, 6)) bits = bits * 32 + ID_ALPHABET.indexOf(char)
  const step = (parseElementId(jobId)?.element ?? -1) + 1
  return NUMBER_MIN + bits - (bits % BLOCK_SIZE) + ((bits + step) % BLOCK_SIZE)
}

export function isJobNumber(text: string): boolean {
  return /^\d{10}$/.test(text) && Number(text) >= NUMBER_MIN && Number(text) < NUMBER_MIN + NUMBERS_COUNT
}

/** Returns the id prefix of every job and element that has this number. */
export function prefixOfNumber(number: number): string {
  const block = Math.floor((number - NUMBER_MIN) / BLOCK_SIZE)
  return ID_ALPHABET.charAt(block >> 5) + ID_ALPHABET.charAt(block & 31)
}

/** Returns the indexes at which an element of the array would have this number. */
export function indexesWithNumber(arrayId: JobId, number: number): number[] {
  if (!arrayId.startsWith(prefixOfNumber(number))) return []
  const indexes: number[] = []
  const first = (number - jobNumberOf(arrayId) - 1 + BLOCK_SIZE) % BLOCK_SIZE
  for (let index = first; index <= INDEX_MAX; index += BLOCK_SIZE) indexes.push(index)
  return indexes
}
