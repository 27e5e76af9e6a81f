import { RoostError, asRoostError } from '../../../overlay/index.ts'
import type { CallOptions, CallWire, OlderCallWire, PeerId, Plain, Wire } from '../../../overlay/index.ts'
import type { Versions } from '../base/index.ts'

/** Translates messages and requests to the protocol version negotiated with a peer. */

/**
 * Translates a message for a peer. Returns undefined if there is no common version or that version cannot express it.
 */
export function translateMessage<Message>(
  versions: Versions,
  to: PeerId,
  { id: newest, older = [] }: Wire<Message>,
  message: Message,
): { readonly id: string; readonly payload: Plain } | undefined {
  let id: string
  try {
    id = versions.choose(to, [newest, ...older.map((version) => version.id)])
  } catch {
    return undefined
  }
  if (id === newest) return { id, payload: message as Plain }
  const payload = older.find((version) => version.id === id)!.express(message)
  return payload === undefined ? undefined : { id, payload }
}

/** Wraps the newest version of an RPC in the interface of the older ones, with identity translations. */
export function newestCallWire<Request, Reply>(wire: CallWire<Request, Reply>): OlderCallWire<Request, Reply> {
  return {
    id: wire.id,
    parseRequest: wire.parseRequest,
    parseReply: wire.parseReply,
    expressRequest: (request) => request as Plain,
    expressReply: (reply) => reply as Plain,
  }
}

interface VersionedCall<Request, Reply> extends CallOptions {
  readonly to: PeerId
  readonly request: Request
  /** The supported versions, newest first. */
  readonly versions: readonly OlderCallWire<Request, Reply>[]
}

interface LocalNode {
  readonly self: PeerId
  readonly nowMs: () => number
  readonly chosen: Versions
}

/**
 * Calls a peer in the highest common version, and returns the reply with that version's id. A version error lists the
 * peer's versions and guarantees that the request had no effect, so retrying is safe. Rejects with the errors of
 * `call`, or `PROTOCOL_UNKNOWN`.
 */
export async function callWithNegotiation<Request, Reply>(
  { to, request, versions, timeoutMs, ...options }: VersionedCall<Request, Reply>,
  { self, nowMs, chosen }: LocalNode,
  call: (id: string, payload: Plain, limits: CallOptions) => Promise<Uint8Array>,
): Promise<{ readonly id: string; readonly reply: Uint8Array }> {
  const ids = versions.map(({ id }) => id)
  const deadlineMs = nowMs() + timeoutMs
  const tried = new Set<string>()
  for (;;) {
    const id = chosen.choose(to, ids)
    const payload = versions.find((version) => version.id === id)!.expressRequest(request)
    if (payload === undefined) throw new RoostError('PROTOCOL_UNKNOWN', `${id} does not support this request`)
    const limits = { ...options, timeoutMs: Math.max(1, deadlineMs - nowMs()) }
    try {
      return { id, reply: await call(id, payload, limits) }
    } catch (thrown) {
      // The next attempt picks another version or fails. Picking the same one twice means that the peer is
      // inconsistent.
      if (to === self || tried.has(id) || !chosen.learn(to, id, asRoostError(thrown))) throw thrown
      tried.add(id)
    }
  }
}
