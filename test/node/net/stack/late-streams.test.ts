import { multiaddrConnectionPair } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { expect, test } from 'vitest'
import { abortLateStreams } from '../../../../node/net/stack/late-streams.ts'

test('a stream opened on a closing connection is aborted without an uncaught error', async () => {
  const [connection] = multiaddrConnectionPair()
  const muxer = yamux({ enableKeepAlive: false })().createStreamMuxer(connection)
  abortLateStreams(muxer)
  const opening = muxer.createStream()
  const closing = connection.close()
  expect((await opening).status).toBe('aborted')
  await closing
})
