// @module-tag slow
import { streamPair } from '@libp2p/utils'
import { expect, test } from 'vitest'
import { Counters } from '../../../../node/net/base/counters.ts'
import { HttpClient } from '../../../../node/net/streams/http.ts'
import { StreamSocket } from '../../../../node/net/streams/stream-socket.ts'
import { RoostError } from '../../../../overlay/index.ts'

test('a form that is cancelled before it is sent causes no uncaught error', async () => {
  const open = (): Promise<never> => Promise.reject(new Error('unreachable'))
  const client = new HttpClient({ peerName: String, counters: new Counters(), open })
  const body = new FormData()
  body.set('input', new Blob(['bytes']))
  const sent = client.fetchFrom('peer')('http://peer/copies', { method: 'POST', body, signal: AbortSignal.abort() })
  await expect(sent).rejects.toMatchObject({ code: 'CANCELLED' })
  await client.stop()
})

test.each([
  ['before', true],
  ['after', false],
])('a connection that is aborted %s the request is sent gives certain: %s', async (when, certain) => {
  const reason = new RoostError('CONNECTION_LOST', 'keepalive timed out')
  const [stream, remote] = await streamPair()
  remote.addEventListener('message', () => stream.abort(reason))
  const open = async () => (when === 'before' ? Promise.reject(reason) : new StreamSocket(stream, 'peer'))
  const client = new HttpClient({ peerName: String, counters: new Counters(), open })
  const sent = client.fetchFrom('peer')('http://peer/jobs', { method: 'POST', body: 'job' })
  await expect(sent).rejects.toMatchObject({ code: 'CONNECTION_LOST', certain })
  await client.stop()
})
