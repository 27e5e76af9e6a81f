// The offer of a build, and the messages of `/roost/upgrade/1`. Every release must read those of every other, so they
// can gain only optional fields.
import { RoostError, shape, type Shape, type ShapeOf } from '../../overlay/index.ts'

/** The action under which an admin signs an offer. */
export const OFFER_ACTION = 'upgrade.offer'
export const PACKAGES_COUNT_MAX = 8
export const PACKAGE_BYTES_MAX = 512 * 1_048_576
/** The size of the parts in which a package travels. Each has 15 s, which takes a link of 140 kbit/s. */
export const PART_BYTES = 262_144

function matching(pattern: RegExp, expected: string): Shape<string> {
  return (value, path) => {
    const text = shape.text(64)(value, path)
    if (!pattern.test(text)) throw new RoostError('MESSAGE_MALFORMED', `${path}: expected ${expected}`)
    return text
  }
}

const sha256 = matching(/^[0-9a-f]{64}$/, 'a SHA-256 in hexadecimal')
const word = matching(/^[\w.+-]+$/, 'a word')

const offeredPackage = shape.record({
  /** As in the package's name, such as `linux-amd64`. */
  platform: word,
  /** The file's ending: `tar.gz` or `deb`. */
  format: word,
  sha256,
  bytes: shape.integer(1, PACKAGE_BYTES_MAX),
})

const build = shape.record({
  version: matching(/^\d+\.\d+\.\d+[\w.+-]*$/, 'a version such as 0.5.0'),
  commit: shape.optional(word),
  protocolVersion: shape.integer(1),
  packages: shape.list(offeredPackage, PACKAGES_COUNT_MAX),
})

/** What an admin signs. Without a build, it withdraws the offer. */
export const offerBody = shape.record({ build: shape.optional(build) })

/** A signed statement, in CBOR. */
const offer = shape.optional(shape.bytes(16_384))

export const upgradeRequest = shape.union({
  /** Shows the sender's offer, and asks for the receiver's. */
  compare: shape.record({ offer }),
  read: shape.record({ sha256, offset: shape.integer(0, PACKAGE_BYTES_MAX) }),
})

export const compareReply = shape.record({
  offer,
  /** Whether the node has all of the offer's packages, or is downloading them. */
  hasPackages: shape.boolean,
  isFetching: shape.boolean,
})

export const readReply = shape.record({ part: shape.bytes(PART_BYTES) })

export type Build = ShapeOf<typeof build>
export type OfferedPackage = ShapeOf<typeof offeredPackage>
export type CompareReply = ShapeOf<typeof compareReply>
