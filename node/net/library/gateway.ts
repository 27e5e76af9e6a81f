/**
 * A client has no tables, so a member, its gateway, takes the first step of each search for it: collecting the descriptors
 * that may match. The client verifies them and asks their nodes itself, so a gateway can hide a match but cannot forge one.
 */
import { LIVE_EXPRESSION_CHARS_MAX, RateLimit, readDescriptor, RoostError, shape } from '../../../overlay/index.ts'
import type { CallWire, Descriptor, PeerId, Plain, Query } from '../../../overlay/index.ts'
import type { Service, Swept } from '../../../overlay/index.ts'
import { encode } from '../../codec/index.ts'
import { BODY_BYTES_MAX } from '../framing/index.ts'
import type { Participant } from './participant.ts'

export interface CandidatesRequest extends Pick<Query, 'where' | 'count'> {
  readonly timeoutMs: number
}

export interface CandidatesReply extends Swept {
  /** False if the gateway is alone or seems to be cut off. */
  readonly seesAll: boolean
}

export const CANDIDATES_COUNT_MAX = 4_096
export const CANDIDATES_MS_MAX = 10_000
/** A client's pace. A gateway allows twice the burst, because the network can bunch requests together. */
export const CANDIDATES_PACE = { intervalMs: 20, burstCount: 50 } as const
/** The limit on a reply. Each value adds `VALUE_BYTES` to its size, which keeps it within the codec's limit on items. */
const REPLY_BYTES_MAX = 800_000
const VALUE_BYTES = 8

const count = shape.integer()
const readRequest = shape.record({
  where: shape.text(LIVE_EXPRESSION_CHARS_MAX),
  count: shape.integer(1, CANDIDATES_COUNT_MAX),
  timeoutMs: shape.integer(1, CANDIDATES_MS_MAX),
})
const readReply = shape.record({
  descriptors: shape.list(readDescriptor, CANDIDATES_COUNT_MAX),
  isExhausted: shape.boolean,
  seesAll: shape.boolean,
  stats: shape.record({
    grouping: shape.list(shape.text(256), 96),
    cellCount: count,
    contactCount: count,
    roundTripCount: count,
    heldCount: count,
    failedCount: count,
  }),
})

export const candidatesWire: CallWire<CandidatesRequest, CandidatesReply> = {
  id: '/roost/candidates/1',
  messageBytesMax: BODY_BYTES_MAX,
  parseRequest: (value) => readRequest(value, 'request'),
  parseReply: (value) => readReply(value, 'reply'),
}

type Member = Omit<Participant, 'sweep'> & { sweep(timeoutMs: number, query: Query): Promise<Swept> }

export class Gateway implements Service<CandidatesRequest, CandidatesReply> {
  readonly #member: Member
  readonly #rateLimit = new RateLimit({ ...CANDIDATES_PACE, burstCount: 2 * CANDIDATES_PACE.burstCount })

  constructor(member: Member) {
    this.#member = member
  }

  async answer(from: PeerId, { timeoutMs, ...query }: CandidatesRequest): Promise<CandidatesReply> {
    const member = this.#member
    if (!this.#rateLimit.allows(from, member.network.host.runtime.nowMs))
      throw new RoostError('BUSY', 'too many searches from one client')
    await member.waitUntilSettled(timeoutMs / 2, member.stopped)
    const swept = await member.sweep(timeoutMs / 2, query)
    const descriptors = fitting(swept.descriptors)
    const { estimatedCells: _, ...stats } = swept.stats
    const isExhausted = swept.isExhausted && descriptors.length === swept.descriptors.length
    return { descriptors, isExhausted, seesAll: member.seesAll(), stats }
  }
}

function fitting(descriptors: readonly Descriptor[]): Descriptor[] {
  const fit: Descriptor[] = []
  let bytes = 0
  for (const descriptor of descriptors.slice(0, CANDIDATES_COUNT_MAX)) {
    bytes += encode(descriptor as unknown as Plain).length
    bytes += VALUE_BYTES * Object.values(descriptor.attributes).flat().length
    if (bytes > REPLY_BYTES_MAX) break
    fit.push(descriptor)
  }
  return fit
}
