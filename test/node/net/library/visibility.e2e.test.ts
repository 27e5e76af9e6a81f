import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect, test, vi } from 'vitest'
import type { RoostError } from '../../../../node/net/library/index.ts'
import { expectToFind, POLL, start } from './nodes.ts'

const clock = vi.hoisted(() => ({ aheadMs: 0 }))

// A node keeps the offset that was set when it started.
vi.mock(import('../../../../node/net/library/runtime.ts'), async (original) => {
  const { createPortableRuntime } = await original()
  return {
    createPortableRuntime: (key) => {
      const { aheadMs } = clock
      const runtime = createPortableRuntime(key)
      return Object.create(runtime, { wallMs: { get: () => runtime.wallMs + aheadMs } })
    },
  }
})

function collectErrors() {
  const errors: string[] = []
  const onError = ({ code, message }: RoostError): void => void errors.push(`${code} ${message}`)
  const expectError = (pattern: RegExp): Promise<void> => expect.poll(() => errors.join('\n'), POLL).toMatch(pattern)
  return { errors, onError, expectError }
}

test('reports a second node with the same key, but not a restart', async () => {
  const { errors, onError, expectError } = collectErrors()
  const first = await start({ onError })
  const init = { onError, bootstrap: first.getMultiaddrs() }
  const privateKey = await generateKeyPair('Ed25519')
  await start(init)
  clock.aheadMs = 60_000
  const before = await start(init, { privateKey })
  clock.aheadMs = 0
  await expectToFind(first, 3)
  await before.stop()
  await start({ ...init, attributes: { Gpus: 1 } }, { privateKey })
  await expectToFind(first, 1, 'Gpus == 1')
  expect(errors.filter((error) => !error.includes('attribute Gpus'))).toEqual([])
  await start(init, { privateKey })
  await expectError(/IDENTITY_IN_USE/)
})

test('reports a second node with the same key that shares no neighbour with the first', async () => {
  const { onError, expectError } = collectErrors()
  const left = await start({ onError })
  const right = await start({ onError, bootstrap: left.getMultiaddrs() })
  const privateKey = await generateKeyPair('Ed25519')
  for (const neighbour of [left, right]) {
    const admit = (peer: typeof left.peerId): boolean => peer.equals(neighbour.peerId)
    await start({ onError, admit, bootstrap: neighbour.getMultiaddrs() }, { privateKey, addresses: { listen: [] } })
  }
  await expectError(/IDENTITY_IN_USE/)
})

test('tells each node why it cannot be found, and leaves a healthy one alone', async () => {
  const healthy = collectErrors()
  const gone = await start()
  const closedAddress = String(gone.getMultiaddrs()[0]).split('/p2p/')[0]!
  const first = await start({ onError: healthy.onError })
  const bootstrap = first.getMultiaddrs()
  await start({ onError: healthy.onError, bootstrap })

  const foreign = collectErrors()
  await start({ onError: foreign.onError, bootstrap, protocolPrefix: 'other' })
  const misaddressed = collectErrors()
  const addresses = { listen: ['/ip4/127.0.0.1/tcp/0'], announce: [closedAddress] }
  await start({ onError: misaddressed.onError, bootstrap }, { addresses })
  const deaf = collectErrors()
  await start({ onError: deaf.onError, bootstrap }, { addresses: { listen: [] } })

  await foreign.expectError(/PEER_UNREACHABLE no bootstrap peer has answered/)
  await misaddressed.expectError(/PEER_UNREACHABLE .* members cannot dial it at \/ip4/)
  await deaf.expectError(/PEER_UNREACHABLE .* it has no address/)
  expect(healthy.errors).toEqual([])
})

test('reports a clock that is a day ahead', async () => {
  const { onError, expectError } = collectErrors()
  const first = await start({ onError: () => {} })
  clock.aheadMs = 24 * 3_600_000
  await start({ onError, bootstrap: first.getMultiaddrs() })
  clock.aheadMs = 0
  await expectError(/clock is 24 hours ahead/)
})
