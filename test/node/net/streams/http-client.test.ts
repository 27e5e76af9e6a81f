// @module-tag slow
import { expect, test } from 'vitest'
import { Counters } from '../../../../node/net/base/counters.ts'
import { HttpClient } from '../../../../node/net/streams/http.ts'

test('a form that is cancelled before it is sent causes no uncaught error', async () => {
  const open = (): Promise<never> => Promise.reject(new Error('unreachable'))
  const client = new HttpClient({ peerName: String, counters: new Counters(), open })
  const body = new FormData()
  body.set('input', new Blob(['bytes']))
  const sent = client.fetchFrom('peer')('http://peer/copies', { method: 'POST', body, signal: AbortSignal.abort() })
  await expect(sent).rejects.toMatchObject({ code: 'CANCELLED' })
  await client.stop()
})
