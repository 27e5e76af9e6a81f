import { StreamMessageEvent } from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { expect, test } from 'vitest'
import { abortLateStreams, abortWithoutGoodbye } from '../../../../node/net/stack/late-streams.ts'

test('a stream opened on a closing connection is aborted without an uncaught error', async () => {
  const [connection] = multiaddrConnectionPair()
  const muxer = yamux({ enableKeepAlive: false })().createStreamMuxer(connection)
  abortLateStreams(muxer)
  const opening = muxer.createStream()
  const closing = connection.close()
  expect((await opening).status).toBe('aborted')
  await closing
})

test('a ping that arrives on a closing connection aborts it without an uncaught error', async () => {
  const [connection] = multiaddrConnectionPair()
  abortWithoutGoodbye(yamux({ enableKeepAlive: false })().createStreamMuxer(connection))
  const closing = connection.close()
  const ping = Uint8Array.of(0, 2, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1)
  connection.dispatchEvent(new StreamMessageEvent(ping))
  expect(connection.status).toBe('aborted')
  await closing
})
