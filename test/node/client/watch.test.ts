import { expect, test } from 'vitest'
import { watchStream } from '../../../node/client/index.ts'
import { RoostError } from '../../../overlay/index.ts'

const match = (id: string): object => ({ type: 'match', id, name: id })

test('reports only the differences after a reconnection', async () => {
  const connections = [
    [match('a'), match('b'), match('c'), { type: 'synced' }],
    [match('a'), { type: 'synced' }, match('b'), match('d'), { type: 'heartbeat' }],
  ]
  const fetch = async (): Promise<Response> =>
    new Response(
      connections
        .shift()!
        .map((line) => `${JSON.stringify(line)}\n`)
        .join(''),
    )
  const seen: string[] = []
  for await (const event of watchStream(fetch, { where: 'true' }))
    if (seen.push('id' in event ? `${event.type} ${event.id}` : event.type) === 8) break
  expect(seen.slice(3)).toEqual(['synced', 'disconnected', 'match d', 'unmatch c', 'synced'])
})

test('fails at once if there is no daemon to begin with', async () => {
  const fetch = (): Promise<Response> => Promise.reject(new RoostError('DAEMON_UNREACHABLE', 'no daemon'))
  await expect(watchStream(fetch, { where: 'true' }).next()).rejects.toMatchObject({ code: 'DAEMON_UNREACHABLE' })
})
