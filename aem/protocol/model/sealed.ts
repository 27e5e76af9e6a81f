// A submission is signed in two parts. Its outline (jobspec/outline.ts) is what controllers read. The rest is encrypted
// with a key of its own, which only the nodes that may read the job get: each as a *wrap*, masked with a secret that two
// nodes share. A replica can thus store and control a job that it cannot read. A body without `sealed` is all outline.

import { exactBytes, RoostError, shape, type PeerId, type Plain, type ShapeOf } from '../../../overlay/index.ts'
import { statement as anyValue, STATEMENT_BYTES_MAX } from '../base/index.ts'
import {
  ITEMS_INPUT,
  outlineOf,
  PATH_CHARS_MAX,
  privateFieldsOf,
  SECRETS_INPUT,
  STAGE_COUNT_MAX,
  withPrivateFields,
  type JobFields,
} from '../jobspec/index.ts'
import { inputFiles } from './unit-order.ts'

export const JOB_KEY_BYTES = 32
/** The most wraps in one event or message. They fit in a Raft command beside the largest submission. */
export const WRAPS_COUNT_MAX = 32

/** `commitment` is a hash of the key, so that the bytes decrypt to the same job on every node. */
export const sealedShape = shape.record({ commitment: exactBytes(32), bytes: shape.bytes(STATEMENT_BYTES_MAX) })
export type Sealed = ShapeOf<typeof sealedShape>

/** A job's key, in a form that only the nodes `by` and `to` can read. */
export const keyWrap = shape.record({ by: shape.peerId, to: shape.peerId, key: exactBytes(JOB_KEY_BYTES) })
export type KeyWrap = ShapeOf<typeof keyWrap>
export const keyWraps = shape.list(keyWrap, WRAPS_COUNT_MAX)

/** A node's cryptography for sealed jobs. */
export interface SealCipher {
  readonly self: PeerId
  /** Returns whether this is the key that a submission has committed to. */
  isKeyOf(sealed: Sealed, key: Uint8Array): boolean
  /** Throws `JOB_MALFORMED` if the key is wrong or the bytes have been changed. */
  decrypt(sealed: Sealed, key: Uint8Array): Plain
  /** Masks or unmasks a key with a pad that only this node and `peer` can derive, and that differs for each `context`. */
  mask(key: Uint8Array, peer: PeerId, context: Plain): Uint8Array
}

/** The body of a submission, and the member who signed it. */
export interface SignedBody {
  readonly owner: string
  readonly body: Plain
}

const hiddenShape = shape.record({
  description: anyValue,
  inputNames: shape.list(shape.text(PATH_CHARS_MAX), STAGE_COUNT_MAX + 1),
  others: anyValue,
})

/** The parts of a body, besides its description and inputs, that are private. A grant opens its volume to any holder. */
const PRIVATE_PARTS: ReadonlySet<string> = new Set(['loans', 'fingerprint', 'commit', 'branch', 'salt'])

/** Divides the body of a submission into its outline and the part to encrypt. */
export function splitBody(body: JobFields): { readonly outline: JobFields; readonly hidden: Plain } {
  const written = body['description'] as JobFields
  const inputs = inputFiles(body['inputs'], 'inputs')
  const { loans = [] } = body as { readonly loans?: readonly Plain[] }
  return {
    outline: {
      ...partsOf(body, { isPrivate: false }),
      description: outlineOf(written),
      inputs: inputs.map((input, index) => (isReserved(input.name) ? input : { ...input, name: String(index) })),
      ...(loans.length > 0 && { hasGrants: true }),
    },
    hidden: {
      description: privateFieldsOf(written),
      inputNames: inputs.map(({ name }) => name),
      others: partsOf(body, { isPrivate: true }),
    },
  }
}

/** Returns a submission's body as it was before it was sealed. Throws `JOB_MALFORMED` if it contradicts its outline. */
export function openBody(body: Plain, key: Uint8Array, cipher: Pick<SealCipher, 'decrypt'>): JobFields {
  const { sealed, hasGrants: _hasGrants, ...outline } = body as JobFields
  const hidden = hiddenShape(cipher.decrypt(sealedShape(sealed, 'sealed'), key), 'sealed')
  const description = withPrivateFields(outline['description'] as JobFields, hidden.description as JobFields)
  const listed = inputFiles(outline['inputs'], 'inputs')
  const inputs = listed.map((input, index) => ({ ...input, name: hidden.inputNames[index] ?? '' }))
  const isRenamed = inputs.some(
    ({ name }, index) => name !== listed[index]!.name && (isReserved(name) || isReserved(listed[index]!.name)),
  )
  if (!description || isRenamed) throw new RoostError('JOB_MALFORMED', 'the sealed job differs from its outline')
  return { ...outline, ...partsOf(hidden.others as JobFields, { isPrivate: true }), description, inputs }
}

export function sealedOf(body: Plain): Sealed | undefined {
  const { sealed } = body as JobFields
  return sealed === undefined ? undefined : sealedShape(sealed, 'sealed')
}

/** Wraps a job's key for another node, or for this one. */
export function wrapKey(job: SignedBody, key: Uint8Array, to: PeerId, cipher: SealCipher): KeyWrap {
  return { by: cipher.self, to, key: cipher.mask(key, to, wrapContextOf(job)) }
}

/** Returns the key of a sealed job, if this node can read one of these wraps. */
export function unwrapKey(job: SignedBody, wraps: readonly KeyWrap[], cipher: SealCipher): Uint8Array | undefined {
  for (const { by, to, key: masked } of wraps) {
    if (by !== cipher.self && to !== cipher.self) continue
    const key = cipher.mask(masked, by === cipher.self ? to : by, wrapContextOf(job))
    if (cipher.isKeyOf(sealedOf(job.body)!, key)) return key
  }
  return undefined
}

/** Returns a job's whole body, or undefined if it is sealed and none of the wraps is for this node. */
export function wholeBodyOf(job: SignedBody, wraps: readonly KeyWrap[], cipher?: SealCipher): Plain {
  if (!sealedOf(job.body)) return job.body
  const key = cipher && unwrapKey(job, wraps, cipher)
  return key && openBody(job.body, key, cipher)
}

/** Names the owner, so that a member cannot get the key by signing a job of their own around the same sealed bytes. */
function wrapContextOf({ owner, body }: SignedBody): Plain {
  return [owner, sealedOf(body)!.commitment]
}

function partsOf(body: JobFields, { isPrivate }: { readonly isPrivate: boolean }): JobFields {
  return Object.fromEntries(Object.entries(body).filter(([name]) => PRIVATE_PARTS.has(name) === isPrivate))
}

function isReserved(name: string): boolean {
  return name === SECRETS_INPUT || name === ITEMS_INPUT
}
