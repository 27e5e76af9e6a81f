import { decode } from 'cborg'
import type { Context } from 'hono'
import type { Caller, Host, JobCaller, RouteBindings, SignedStatement, Trust } from '../../overlay/contract/index.ts'
import {
  BoundedMap,
  isOwner,
  parseSignedStatement,
  RoostError,
  shape,
  STATEMENT_AGE_MS_MAX,
  STATEMENT_AHEAD_MS_MAX,
  type Runtime,
} from '../../overlay/index.ts'
import { USE_ACTION, type Member } from '../protocol/index.ts'
import { keyOfText } from '../encryption/index.ts'

/** The header that carries a signed `fs.use` request, as base64-encoded CBOR. */
export const STATEMENT_HEADER = 'roost-statement'
/** The header that carries the key of an encrypted volume, in base64url. */
export const KEY_HEADER = 'roost-volume-key'
/** The response header that marks an answer that may be out of date. */
export const STALE_HEADER = 'roost-stale'
/** The response header that marks an answer from this node's own branch of a volume. */
const OFFLINE_HEADER = 'roost-offline'
/** The response header that says that another volume has the requested name too. */
const SHARED_NAME_HEADER = 'roost-shared-name'
const STATEMENT_HEADER_CHARS_MAX = 8_192

/** The size of the cache of parsed requests. The oldest entry is evicted first. */
const READ_COUNT_MAX = 256

const readBody = shape.record({ volume: shape.text(64), node: shape.peerId })

/** Authenticates requests and determines the member that each one acts for. */
export class Members {
  readonly #trust: Trust
  readonly #runtime: Pick<Runtime, 'self' | 'wallMs'>
  /** Parsed signed requests. A command sends the same one with every call, so its signer is only verified once. */
  readonly #read = new BoundedMap<string, SignedStatement>(READ_COUNT_MAX)

  readonly #isShared: ((name: string) => boolean) | undefined

  constructor(trust: Trust, runtime: Pick<Runtime, 'self' | 'wallMs'>, isShared?: (name: string) => boolean) {
    this.#isShared = isShared
    this.#trust = trust
    this.#runtime = runtime
  }

  /** Returns the member who signed the request, or the local caller's member for an unsigned one. */
  memberOf(volume: string, context: Context<RouteBindings>): Member {
    const member = this.#authenticate(volume, context)
    if (this.#isShared?.(volume)) context.res.headers.set(SHARED_NAME_HEADER, 'true')
    return acceptsStale(context) ? { ...member, isStale: true } : { ...member, onOffline: () => markOffline(context) }
  }

  #authenticate(volume: string, { env, req }: Context<RouteBindings>): Member {
    if (env.caller.job) return grantorOf(volume, env.caller.job)
    const statement = req.header(STATEMENT_HEADER)
    const key = req.header(KEY_HEADER)
    const member = statement === undefined ? this.#userFor(volume, env.caller) : this.#signerOf(volume, statement)
    return key === undefined ? member : { ...member, key: keyOfText(key) }
  }

  #userFor(volume: string, caller: Caller): Member {
    const user = isOwner(caller) ? this.#trust.user : caller.via === 'guest' ? caller.member?.id : undefined
    if (user !== undefined) return { id: user }
    throw new RoostError('SIGNATURE_REQUIRED', `requests for volume ${volume} must be signed`)
  }

  /** Throws unless a member has signed the request for the peer that sends it. */
  requireSignedForPeer(volume: string, { env, req }: Context<RouteBindings>): void {
    const statement = req.header(STATEMENT_HEADER)
    if (statement === undefined)
      throw new RoostError('SIGNATURE_REQUIRED', `requests for volume ${volume} must be signed`)
    this.#signerOf(volume, statement, env.caller.peer)
  }

  #signerOf(volume: string, text: string, node: string = this.#runtime.self): Member {
    const signed = this.#read.get(text) ?? read(text)
    const { id, login } = this.#trust.check(signed, USE_ACTION, { fresh: false })
    const { atMs, nonce, body } = signed.statement
    const ageMs = this.#runtime.wallMs - atMs
    if (ageMs > STATEMENT_AGE_MS_MAX || -ageMs > STATEMENT_AHEAD_MS_MAX)
      throw new RoostError('STATEMENT_STALE', 'the signed request has expired or is dated in the future')
    const use = readBody(body, 'body')
    if (use.volume !== volume || use.node !== node)
      throw new RoostError('DENIED', `the request was not signed for volume ${volume} on this node`)
    this.#read.set(text, signed)
    return { id, statement: text, word: { ...use, atMs, nonce, signature: signed.signature, ...(login && { login }) } }
  }
}

/** Returns the credentials of the daemon's user for a volume, without its key. */
export async function signAsUser(
  { user, trust, self }: Pick<Host, 'user' | 'trust' | 'self'>,
  volume: string,
): Promise<Member> {
  if (!user) throw new RoostError('SIGNATURE_REQUIRED', 'this node has no user')
  const use = { volume, node: self }
  const signed = await (await user()).sign(USE_ACTION, use)
  const { id, login } = trust.check(signed, USE_ACTION, { fresh: false })
  const { atMs, nonce } = signed.statement
  return { id, word: { ...use, atMs, nonce, signature: signed.signature, ...(login && { login }) } }
}

/** Reports whether a request has `stale=true` in its query, and if so marks the response. */
export function acceptsStale(context: Context<RouteBindings>): boolean {
  const stale = context.req.query('stale') ?? 'false'
  if (stale !== 'true' && stale !== 'false') throw new RoostError('USAGE', 'query.stale: expected true or false')
  if (stale === 'true') context.header(STALE_HEADER, 'true')
  return stale === 'true'
}

/** Marks a response as coming from this node's own branch of a volume. */
export function markOffline({ res }: Context<RouteBindings>): void {
  res.headers.set(OFFLINE_HEADER, 'true')
}

/** Returns a job's owner with their grant for a volume. Throws `DENIED` if they have not opened it to the job. */
function grantorOf(volume: string, { owner, grants = [] }: JobCaller): Member {
  const grant = grants.find((one) => one.volume === volume)
  if (!grant || owner === undefined)
    throw new RoostError('DENIED', `this job has no access to volume ${volume}`, {
      hint: `submit it with \`volumes: [${volume}]\``,
    })
  const { key, ...loan } = grant
  return { id: owner, loan, ...(key && { key }) }
}

function read(text: string): SignedStatement {
  try {
    if (text.length <= STATEMENT_HEADER_CHARS_MAX)
      return parseSignedStatement(decode(Buffer.from(text, 'base64'))) as SignedStatement
  } catch (cause) {
    throw new RoostError(
      'MESSAGE_MALFORMED',
      `the ${STATEMENT_HEADER} header does not contain a valid signed request`,
      { cause },
    )
  }
  throw new RoostError('MESSAGE_TOO_LARGE', `the ${STATEMENT_HEADER} header is too long`)
}
