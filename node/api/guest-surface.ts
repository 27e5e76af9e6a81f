import { Hono } from 'hono'
import { bodyLimit } from 'hono/body-limit'
import type { Log, Member, SignedStatement, Trust } from '../../overlay/contract/index.ts'
import {
  GUEST_ACTION,
  GUEST_HEADER,
  guestBodyShape,
  parseSignedStatement,
  RoostError,
  STATEMENT_AGE_MS_MAX,
  type PeerId,
  type Plain,
  type SharedDaemonHello,
} from '../../overlay/index.ts'
import { decode, encode } from '../codec/index.ts'
import { errorResponse } from './error-response.ts'
import { GuestShares } from './guest-shares.ts'
import { nodeListener, type Admit, type NodeListener } from './listen.ts'
import type { Surface } from './surface.ts'

/** The size limit for what a user can send before they have proved who they are. */
const ANONYMOUS_BYTES_MAX = 32_768

export interface GuestDependencies {
  readonly self: PeerId
  readonly trust: Pick<Trust, 'check'>
  readonly hello: SharedDaemonHello
  /** Passes a guest's join or login on to the node that handles it. */
  readonly enrol: (request: unknown) => Promise<Plain>
  /** Is told of each failure before a request reaches the API. */
  readonly onRefused?: (error: unknown) => void
  readonly log: Log
}

/**
 * Serves the API on the socket that every local user can open. A request reaches the API only with a member's signed
 * header. Without one, a user can only ask who the daemon is, and present a ticket or an SSH key.
 */
export function guestListener(surface: Surface, dependencies: GuestDependencies): NodeListener {
  const anonymous = anonymousRoutes(dependencies)
  const shares = new GuestShares()
  const admit: Admit = ({ headers, socket }, response) => {
    const header = headers[GUEST_HEADER]
    if (header === undefined) return { via: 'guest' }
    const { member, proof } = authenticate(String(header), dependencies)
    try {
      shares.take(member.id, socket)
    } catch (error) {
      response.shouldKeepAlive = false
      throw error
    }
    return { via: 'guest', member, proof }
  }
  return nodeListener(
    async (request, caller, chunks) => (caller.member ? surface(request, caller, chunks) : anonymous.fetch(request)),
    admit,
    dependencies.log,
  )
}

function anonymousRoutes({ hello, enrol, onRefused, log }: GuestDependencies): Hono {
  const tooLarge = new RoostError(
    'MESSAGE_TOO_LARGE',
    `the request body exceeds the limit of ${ANONYMOUS_BYTES_MAX} bytes`,
  )
  return new Hono()
    .use(bodyLimit({ maxSize: ANONYMOUS_BYTES_MAX, onError: () => errorResponse(tooLarge, log) }))
    .get('/guest/hello', (context) => context.json(hello))
    .post('/guest/enrol', async ({ req }) => {
      const request = decode(new Uint8Array(await req.arrayBuffer()), { bytesMax: ANONYMOUS_BYTES_MAX })
      return new Response(encode(await enrol(request)) as Uint8Array<ArrayBuffer>)
    })
    .notFound(() =>
      errorResponse(
        new RoostError('DENIED', 'you are not logged in at this daemon', { hint: 'run `roost vo login`' }),
        log,
      ),
    )
    .onError((error) => {
      onRefused?.(error)
      return errorResponse(error, log)
    })
}

interface Guest {
  readonly member: Member
  readonly proof: SignedStatement
}

function authenticate(header: string, dependencies: GuestDependencies): Guest {
  try {
    return memberIn(header, dependencies)
  } catch (error) {
    dependencies.onRefused?.(error)
    throw error
  }
}

function memberIn(header: string, { self, trust }: GuestDependencies): Guest {
  const signed = parseSignedStatement(decode(Buffer.from(header, 'base64'), { bytesMax: ANONYMOUS_BYTES_MAX }))
  const member = trust.check(signed, GUEST_ACTION, { fresh: false })
  if (guestBodyShape(signed.statement.body, 'body').node !== self)
    throw new RoostError('DENIED', `the ${GUEST_HEADER} header was signed for another node`)
  if (Math.abs(Date.now() - signed.statement.atMs) > STATEMENT_AGE_MS_MAX)
    throw new RoostError('STATEMENT_STALE', `the ${GUEST_HEADER} header has expired`)
  return { member, proof: signed }
}
