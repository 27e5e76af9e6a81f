import type { Session } from './session.ts'

/** Sends a GET request to the daemon and returns the JSON reply. */
export async function get<Reply>(session: Pick<Session, 'fetch'>, path: string): Promise<Reply> {
  return (await (await session.fetch(path)).json()) as Reply
}

/** Sends a request with an optional JSON body to the daemon and returns the JSON reply. */
export async function send<Reply>(
  session: Pick<Session, 'fetch'>,
  method: 'POST' | 'PUT' | 'DELETE',
  path: string,
  body?: unknown,
): Promise<Reply> {
  const response = await session.fetch(path, {
    method,
    ...(body !== undefined && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }),
  })
  return (await response.json()) as Reply
}
