import { readDescriptor, type Descriptor } from '../descriptor/index.ts'
import { shape, type CallWire } from '../env/index.ts'
import { GROUPING_COUNT_MAX } from '../layout/index.ts'
import type { CellName } from './messages.ts'

/** A key prefix in a grouping, minus some of the eight parts defined by the next three bits. */
export interface Region {
  /** The prefix is the first `depth` bits of this key. */
  readonly key: number
  readonly depth: number
  /** A mask of the excluded parts. */
  readonly skip: number
}

/** Requests the nodes in a region whose descriptors may satisfy `where`. */
export type Question = CellName &
  Region & {
    readonly where: string
    /** The most cell members to return, including any that the caller already has. Above `ALL_COUNT` it means all. */
    readonly wanted: number
    /** The number of matches that the caller still needs. The receiver tops up to it from its other tables. */
    readonly lacking: number
  }

/** A region and the contacts to ask about it, in order of preference. */
export interface Referral extends Region {
  readonly contacts: readonly Descriptor[]
}

export type Answer =
  | {
      readonly type: 'answer'
      readonly descriptors: readonly Descriptor[]
      /** The depth of the responder's cell. */
      readonly depth: number
      /** The number of matching cell members in the region, including those that were not returned. */
      readonly matchCount: number
      /** The number of members of the responder's cell that are in the region. */
      readonly memberCount: number
      /** The contacts to query for the rest of the region. */
      readonly referrals: readonly Referral[]
      /**
       * Covers the query, the counts and each returned id and sequence number, under the context `selection-answer`.
       */
      readonly signature: Uint8Array
    }
  /** The responder does not have this layout or has only just joined the cell. */
  | { readonly type: 'not-ready' }

const QUESTION_WHERE_CHARS_MAX = 16_384
/** The requested count above which a query returns all matches in the cell. */
export const ALL_COUNT = 1_024
/** The limit on descriptors per answer, which exceeds the size of any cell. */
export const ANSWER_COUNT_MAX = 1_024
export const REFERRAL_COUNT_MAX = 256
const REFERRAL_CONTACT_COUNT_MAX = 2
/** The size limit of an answer; a typical descriptor takes 500 bytes. Excess matches are only counted. */
export const ANSWER_CHARS_MAX = 524_288

const int32 = shape.integer(-0x8000_0000, 0x7fff_ffff)
const region = { key: int32, depth: shape.integer(0, 32), skip: shape.integer(0, 255) }
const readQuestion = shape.record({
  layout: shape.integer(),
  grouping: shape.integer(0, GROUPING_COUNT_MAX),
  ...region,
  where: shape.text(QUESTION_WHERE_CHARS_MAX),
  wanted: shape.integer(1),
  lacking: shape.integer(),
})
const readAnswer = shape.union({
  answer: shape.record({
    descriptors: shape.list(readDescriptor, ANSWER_COUNT_MAX),
    depth: shape.integer(0, 32),
    matchCount: shape.integer(),
    memberCount: shape.integer(),
    referrals: shape.list(
      shape.record({ ...region, contacts: shape.list(readDescriptor, REFERRAL_CONTACT_COUNT_MAX) }),
      REFERRAL_COUNT_MAX,
    ),
    signature: shape.bytes(64),
  }),
  'not-ready': shape.record({}),
})

export const questionWire: CallWire<Question, Answer> = {
  id: '/roost/selection-question/1',
  // Allow the largest message that the transport supports.
  messageBytesMax: 1_048_576,
  parseRequest: (value) => readQuestion(value, 'question'),
  parseReply: (value) => readAnswer(value, 'answer'),
}
