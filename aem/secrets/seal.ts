import { createCipheriv, createDecipheriv, createHmac, hash, randomBytes } from 'node:crypto'
import { decode, encode } from 'cborg'
import { RoostError, type PeerId, type Plain } from '../../overlay/index.ts'
import { JOB_KEY_BYTES, splitBody, type JobFields, type SealCipher, type Sealed } from '../protocol/index.ts'

const CIPHER = 'aes-256-gcm'
/** Each key encrypts one message. */
const NONCE = new Uint8Array(12)
const TAG_BYTES = 16
const SALT_BYTES = 16
const COMMITMENT_CONTEXT = Buffer.from('roost/aem/seal/1')
const WRAP_CONTEXT = 'roost/aem/wrap/1'

/** The body of a submission as it is signed, and the key that travels beside it to the submit node. */
export interface SealedBody {
  readonly body: JobFields
  readonly key: Uint8Array
}

/** Encrypts the private part of a submission with a new key (protocol/model/sealed.ts). */
export function sealBody(whole: JobFields): SealedBody {
  const random = randomBytes(JOB_KEY_BYTES + SALT_BYTES)
  const key = new Uint8Array(random.subarray(0, JOB_KEY_BYTES))
  const { outline, hidden } = splitBody({ ...whole, salt: random.toString('hex', JOB_KEY_BYTES) })
  const cipher = createCipheriv(CIPHER, key, NONCE)
  const bytes = new Uint8Array(Buffer.concat([cipher.update(encode(hidden)), cipher.final(), cipher.getAuthTag()]))
  return { body: { ...outline, sealed: { commitment: new Uint8Array(commitmentOf(key)), bytes } }, key }
}

/** Returns a node's cipher. `secretWith` returns a secret that only this node and the peer know. */
export function sealCipherOf(self: PeerId, secretWith: (peer: PeerId) => Uint8Array): SealCipher {
  return {
    self,
    isKeyOf,
    decrypt,
    mask(key, peer, context) {
      const pad = createHmac('sha256', secretWith(peer))
        .update(encode([WRAP_CONTEXT, context]))
        .digest()
      return Uint8Array.from(key, (byte, index) => byte ^ pad[index]!)
    },
  }
}

function isKeyOf({ commitment }: Sealed, key: Uint8Array): boolean {
  return commitmentOf(key).equals(commitment)
}

function decrypt(sealed: Sealed, key: Uint8Array): Plain {
  if (!isKeyOf(sealed, key)) throw new RoostError('JOB_MALFORMED', 'the key does not belong to this job')
  try {
    const decipher = createDecipheriv(CIPHER, key, NONCE, { authTagLength: TAG_BYTES })
    decipher.setAuthTag(sealed.bytes.subarray(-TAG_BYTES))
    const bytes = Buffer.concat([decipher.update(sealed.bytes.subarray(0, -TAG_BYTES)), decipher.final()])
    return decode(new Uint8Array(bytes), { allowBigInt: false, rejectDuplicateMapKeys: true }) as Plain
  } catch (cause) {
    throw new RoostError('JOB_MALFORMED', 'the sealed part of the job is damaged', { cause })
  }
}

function commitmentOf(key: Uint8Array): Buffer {
  return hash('sha256', Buffer.concat([COMMITMENT_CONTEXT, key]), 'buffer')
}
