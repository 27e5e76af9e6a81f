import { decode } from 'cborg'
import type { Context } from 'hono'
import type { Caller, RouteBindings, SignedStatement, Trust } from '../../overlay/contract/index.ts'
import {
  parseSignedStatement,
  RoostError,
  shape,
  STATEMENT_AGE_MS_MAX,
  STATEMENT_AHEAD_MS_MAX,
  type Runtime,
} from '../../overlay/index.ts'
import { USE_ACTION, type Member } from '../protocol/index.ts'
import { keyOfText } from '../sealing/index.ts'

/** The request header with that SignedStatement, CBOR in base64. */
export const STATEMENT_HEADER = 'roost-statement'
/** That with the key to an encrypted volume, in base64url. */
export const KEY_HEADER = 'roost-volume-key'
const STATEMENT_HEADER_CHARS_MAX = 8_192

/** Statements that are remembered; beyond it the first one is read anew. */
const READ_COUNT_MAX = 256

const readBody = shape.record({ volume: shape.text(64), node: shape.peerId })

/** Says for which member a request is. */
export class Members {
  readonly #trust: Trust
  readonly #runtime: Pick<Runtime, 'self' | 'wallMs'>
  /** Statements as they were read: a command sends one with each of its requests, and what signed it is looked at once. */
  readonly #read = new Map<string, SignedStatement>()

  constructor(trust: Trust, runtime: Pick<Runtime, 'self' | 'wallMs'>) {
    this.#trust = trust
    this.#runtime = runtime
  }

  /** Who has signed, or the user of this node, where it comes from a program of his that has not. */
  memberOf(volume: string, { env, req }: Context<RouteBindings>): Member {
    const statement = req.header(STATEMENT_HEADER)
    const key = req.header(KEY_HEADER)
    const member = statement === undefined ? this.#userFor(volume, env.caller) : this.#signerOf(volume, statement)
    return key === undefined ? member : { ...member, key: keyOfText(key) }
  }

  #userFor(volume: string, { via }: Caller): Member {
    const { user } = this.#trust
    if (user !== undefined && via !== 'peer' && via !== 'job') return { id: user }
    throw new RoostError('SIGNATURE_REQUIRED', `nobody has signed for this request to ${volume}`)
  }

  #signerOf(volume: string, text: string): Member {
    const signed = this.#read.get(text) ?? read(text)
    const { id } = this.#trust.check(signed, USE_ACTION, { fresh: false })
    const { atMs, nonce, body } = signed.statement
    const ageMs = this.#runtime.wallMs - atMs
    if (ageMs > STATEMENT_AGE_MS_MAX || -ageMs > STATEMENT_AHEAD_MS_MAX)
      throw new RoostError('STATEMENT_STALE', 'this signed request is not taken: it is not of now')
    const use = readBody(body, 'body')
    if (use.volume !== volume || use.node !== this.#runtime.self)
      throw new RoostError('DENIED', `this was signed for another volume than ${volume}, or for another node`)
    this.#read.set(text, signed)
    if (this.#read.size > READ_COUNT_MAX) this.#read.delete(this.#read.keys().next().value!)
    return { id, word: { ...use, atMs, nonce, signature: signed.signature } }
  }
}

function read(text: string): SignedStatement {
  try {
    if (text.length <= STATEMENT_HEADER_CHARS_MAX)
      return parseSignedStatement(decode(Buffer.from(text, 'base64'))) as SignedStatement
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', `the header ${STATEMENT_HEADER} has no signed statement`, { cause })
  }
  throw new RoostError('MESSAGE_TOO_LARGE', `the header ${STATEMENT_HEADER} is too long`)
}
