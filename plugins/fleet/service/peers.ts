import type { z } from 'zod'
import { boundedJson } from '../../../lib/http/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import { errorFromRecord, RoostError, type PeerId } from '../../../overlay/index.ts'
import { encodeSigned } from '../../../lib/common/signing/index.ts'
import type { SignedCall } from './part.ts'

const REPLY_BYTES_MAX = 4 * 1024 * 1024
const CALL_MS_MAX = 20_000

/**
 * Posts JSON, or an encoded signed request, to a route below `/fleet` on a node, which may be this one. Returns the
 * reply without validating it. Throws the node's error, `PEER_UNREACHABLE`, or `ROUTE_NOT_FOUND` if it lacks the plugin.
 */
export async function askNode(
  host: Pick<Host, 'peerFetch' | 'nodes'>,
  node: PeerId,
  path: string,
  body: object,
  signal: AbortSignal = AbortSignal.timeout(CALL_MS_MAX),
): Promise<unknown> {
  const name = host.nodes.get(node)?.name ?? node
  const content =
    body instanceof Uint8Array
      ? { headers: { 'content-type': 'application/cbor' }, body: body.slice() }
      : { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  let reply: unknown
  try {
    const response = await host.peerFetch(node)(`http://peer/fleet${path}`, { method: 'POST', ...content, signal })
    reply = await boundedJson(response, REPLY_BYTES_MAX)
    if (response.ok) return reply
  } catch (cause) {
    const certain = cause instanceof RoostError && cause.code === 'PEER_UNREACHABLE' && cause.certain
    throw new RoostError('PEER_UNREACHABLE', `${name} did not answer`, { cause, certain })
  }
  const error = errorFromRecord((reply as { error?: unknown } | null)?.error)
  if (error.code !== 'ROUTE_NOT_FOUND') throw error
  throw new RoostError('ROUTE_NOT_FOUND', `${name} has turned the fleet plugin off`, {
    hint: 'check `plugins.fleet` in its configuration',
  })
}

/** Passes a local user's signed request, unchanged, to the machine that it names. Returns the validated reply. */
export async function relayToTarget<Reply>(
  host: Host,
  { route, reply }: { readonly route: string; readonly reply: () => z.ZodType<Reply> },
  { input, caller, signed }: SignedCall<{ readonly node: PeerId }>,
): Promise<Reply> {
  if (caller.via === 'peer') throw new RoostError('DENIED', 'the request was signed for another machine')
  const parsed = reply().safeParse(await askNode(host, input.node, route.replace('POST ', ''), encodeSigned(signed)))
  if (parsed.success) return parsed.data
  throw new RoostError('MESSAGE_MALFORMED', 'the machine sent an invalid reply')
}
