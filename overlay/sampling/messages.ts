import { DESCRIPTOR_BYTES_MAX, keyOf, readDescriptor, type Descriptor } from '../descriptor/index.ts'
import { shape, type Wire } from '../env/index.ts'

/** Part of a view, as two parallel lists. */
export interface Entries {
  readonly descriptors: readonly Descriptor[]
  /**
   * Two numbers per descriptor: its key, which must equal `keyOf(descriptor)`, and its age in cycles since the node
   * itself sent it.
   */
  readonly marks: readonly number[]
}

/** `round` ties a reply to the shuffle that it answers. */
export type SamplingMessage =
  | ({ readonly type: 'shuffle'; readonly round: number } & Entries)
  | ({ readonly type: 'shuffle-reply'; readonly round: number } & Entries)

/** The maximum number of descriptors that a message may carry; `shuffleSize` stays below it. */
export const ENTRY_COUNT_MAX = 16
const AGE_MAX = 65_535
/** The highest round number. At one shuffle per second, it is reached after 68 years. */
const ROUND_MAX = 2 ** 31 - 1
const KEY_MIN = -(2 ** 31)
const KEY_MAX = 2 ** 31 - 1

const fields = {
  round: shape.integer(0, ROUND_MAX),
  descriptors: shape.list(readDescriptor, ENTRY_COUNT_MAX),
  marks: shape.list(shape.integer(KEY_MIN, KEY_MAX), 2 * ENTRY_COUNT_MAX),
}
const readMessage = shape.union({ shuffle: shape.record(fields), 'shuffle-reply': shape.record(fields) })

export const samplingWire: Wire<SamplingMessage> = {
  id: '/roost/sampling/1',
  messageBytesMax: ENTRY_COUNT_MAX * DESCRIPTOR_BYTES_MAX + 1_024,
  parse: (value) => {
    const message = readMessage(value, 'message')
    checkMarks(message)
    return message
  },
}

function checkMarks({ descriptors, marks }: Entries): void {
  if (marks.length !== 2 * descriptors.length) throw shape.malformed('message.marks', 'two for each descriptor')
  for (const [index, descriptor] of descriptors.entries()) {
    const age = marks[2 * index + 1]!
    if (marks[2 * index] !== keyOf(descriptor))
      throw shape.malformed(`message.marks[${2 * index}]`, 'the key of its peer')
    if (age < 0 || age > AGE_MAX) throw shape.malformed(`message.marks[${2 * index + 1}]`, 'an age')
  }
}
