import { multiaddrConnectionPair } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { expect, test } from 'vitest'
import { withLateStreams } from '../../../../node/net/stack/late-streams.ts'

const factory = withLateStreams<void>(yamux({ enableKeepAlive: false }))()

test('a stream opened on a closing connection is aborted without an uncaught error', async () => {
  const [connection] = multiaddrConnectionPair()
  const muxer = factory.createStreamMuxer(connection)
  const opening = muxer.createStream()
  const closing = connection.close()
  expect((await opening).status).toBe('aborted')
  await closing
})

test('a muxer can be aborted on a closing connection', async () => {
  const [connection] = multiaddrConnectionPair()
  const muxer = factory.createStreamMuxer(connection)
  const stream = await muxer.createStream()
  const closing = connection.close()
  muxer.abort(new Error('the peer is silent'))
  expect(stream.status).toBe('aborted')
  await closing
})
