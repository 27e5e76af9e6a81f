import { multiaddrConnectionPair } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { expect, test } from 'vitest'
import { withLateOpeningsAborted } from '../../../node/net/late-opening.ts'

test('a stream that is opened on a connection that takes nothing more is aborted, and nothing is thrown at nobody', async () => {
  const [connection] = multiaddrConnectionPair()
  const muxer = withLateOpeningsAborted(yamux({ enableKeepAlive: false }))(undefined).createStreamMuxer(connection)
  const opening = muxer.createStream()
  const closing = connection.close()
  expect((await opening).status).toBe('aborted')
  await closing
})
