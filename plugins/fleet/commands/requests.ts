import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { Plain } from '../../../overlay/index.ts'
import { encodeSigned } from '../../../lib/common/signing/index.ts'

/** Calls a route below `/fleet`. */
export async function request<Reply>(
  { fetch }: Pick<CommandContext, 'fetch'>,
  method: string,
  path: string,
  body?: object,
): Promise<Reply> {
  const content = body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  return (await (await fetch(`/fleet${path}`, { method, ...content })).json()) as Reply
}

/** Signs `body` for `action`, and posts it to a route below `/fleet`. */
export async function signedRequest<Reply>(
  context: Pick<CommandContext, 'fetch' | 'sign'>,
  path: string,
  action: string,
  body: object,
): Promise<Reply> {
  const signed = encodeSigned(await context.sign(action, body as Plain))
  const init = { method: 'POST', headers: { 'content-type': 'application/cbor' }, body: signed }
  return (await (await context.fetch(`/fleet${path}`, init)).json()) as Reply
}
