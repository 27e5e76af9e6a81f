import { decode, encode } from 'cborg'
import { RoostError, shape, type Plain } from '../../../overlay/index.ts'
import type { Host, SignedStatement } from '../../../overlay/contract/index.ts'
import {
  STATEMENT_BYTES_MAX,
  jobIdOf,
  readUpdate,
  signedNameOf,
  submittedIdOf,
  type CheckStatement,
  withCountersignatures,
  type ChainPorts,
} from '../../protocol/index.ts'

const signedStatement = shape.record({
  statement: shape.record({
    action: shape.text(64),
    body: (value: unknown) => value as Plain & {},
    atMs: shape.integer(),
    nonce: shape.bytes(64),
  }),
  signer: shape.peerId,
  certificate: shape.bytes(16 * 1024),
  signature: shape.bytes(256),
})

/** Decodes a signed request from CBOR without verifying it. Throws `MESSAGE_MALFORMED` or `MESSAGE_TOO_LARGE`. */
export function decodeStatement(bytes: Uint8Array): Plain & {} {
  if (bytes.length > STATEMENT_BYTES_MAX)
    throw new RoostError('MESSAGE_TOO_LARGE', `the signed request exceeds the limit of ${STATEMENT_BYTES_MAX} bytes`, {
      hint: 'move long content into a file and list it under `stage: { in: [...] }`',
    })
  try {
    const options = { strict: true, allowIndefinite: false, allowBigInt: false, rejectDuplicateMapKeys: true }
    const value: unknown = decode(bytes, options)
    signedStatement(value, 'statement')
    return value as Plain & {}
  } catch (thrown) {
    if (thrown instanceof RoostError) throw thrown
    throw new RoostError('MESSAGE_MALFORMED', 'the body is not a signed request', { cause: thrown })
  }
}

/** Encodes a signed request as CBOR. */
export function encodeStatement(statement: Plain & {}): Uint8Array<ArrayBuffer> {
  return encode(statement) as Uint8Array<ArrayBuffer>
}

/** Returns the submit node named in a submission, without validating the value or the signature. */
export function originOf(value: Plain & {}): unknown {
  return (value as { statement?: { body?: { controller?: unknown } } }).statement?.body?.controller
}

/** Returns the member that a decoded request names as its signer, without verifying the signature. */
export function signerOf(value: Plain & {}): string {
  return signedStatement(value, 'statement').signer
}

/** Adapts the daemon's trust service to the signature check that the job protocol expects. */
export function checkWith(host: Pick<Host, 'trust' | 'runtime'>): CheckStatement {
  return withCountersignatures(checkMembersWith(host), chainPortsOf(host))
}

export function chainPortsOf({ trust, runtime }: Pick<Host, 'trust' | 'runtime'>): ChainPorts {
  return { runtime, ownersOf: (node) => trust.members?.ownersOf?.(node) ?? [] }
}

function checkMembersWith({ trust, runtime }: Pick<Host, 'trust' | 'runtime'>): CheckStatement {
  return (value, action, options) => {
    signedStatement(value, 'statement')
    // Pass the original object, because the trust service caches verifications by identity.
    const signed = value as unknown as SignedStatement
    const handovers = trust.handovers?.()
    const job =
      handovers?.has(signed.signer) &&
      (action === signedNameOf('update')
        ? submittedIdOf(readUpdate(signed.statement.body).jobId)
        : (options.job ?? jobIdOf(value as Plain & {}, runtime.crypto)))
    const member = trust.check(signed, action, job ? { ...options, job } : options)
    const inherits = [...(handovers ?? [])].flatMap(([former, { heir }]) => (heir === member.id ? former : []))
    const isAdmin = trust.isAdminKey?.(member.id, signed.login ?? signed.signer)
    return { owner: member.id, inherits, body: signed.statement.body, ...(isAdmin && { adminName: member.name }) }
  }
}
