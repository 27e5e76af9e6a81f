import { decode, encode } from 'cborg'
import type { Member, SignedStatement, Trust } from '../../../overlay/contract/index.ts'
import { parseSignedStatement, RoostError } from '../../../overlay/index.ts'

/**
 * Returns the signer of a request, whose key must have admin rights now: a stolen key could backdate its requests. A
 * `fresh` request is accepted once, within minutes of being signed. A `lasting` one may be of any age, so the caller
 * must prevent replays. In both cases the caller must check that the body is meant for this node.
 */
export function requireAdmin(trust: Trust, signed: SignedStatement, action: string, age: 'fresh' | 'lasting'): Member {
  const member =
    age === 'lasting' && trust.checkLasting
      ? trust.checkLasting(signed, action)
      : trust.check(signed, action, { fresh: age === 'fresh' })
  if (trust.members?.get(member.id)?.role !== 'admin')
    throw new RoostError('DENIED', `${member.name} is not an admin, and so cannot manage other machines`, {
      hint: '`roost vo members` lists the admins',
    })
  const key = signed.login ?? signed.signer
  trust.requireSession?.(member.id, key)
  if (trust.isAdminKey?.(member.id, key)) return member
  throw new RoostError(
    'DENIED',
    `${member.name} signed in a session without admin rights; see \`roost vo sessions grant\``,
    {
      hint: 'that is also needed after `roost vo rotate` or `recover`; never grant them to a session whose key leaked',
    },
  )
}

export function encodeSigned(signed: SignedStatement): Uint8Array<ArrayBuffer> {
  return new Uint8Array(encode(signed, { ignoreUndefinedProperties: true }))
}

/** Encodes a signed request in base64, for use in JSON. */
export function signedText(signed: SignedStatement): string {
  return Buffer.from(encodeSigned(signed)).toString('base64')
}

/** Reverses `encodeSigned` or `signedText`, without checking the signature. Throws `MESSAGE_MALFORMED`. */
export function decodeSigned(encoded: Uint8Array | string): SignedStatement {
  try {
    return parseSignedStatement(
      decode(typeof encoded === 'string' ? new Uint8Array(Buffer.from(encoded, 'base64')) : encoded),
    )
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', 'expected a signed request in CBOR', { cause })
  }
}
