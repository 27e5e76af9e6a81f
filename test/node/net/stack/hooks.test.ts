// Checks the private members of libp2p that node/net/README.md lists. Much of the code that uses them would go on
// silently without them.

import { defaultCrypto } from '@libp2p/noise/crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import { noiseCrypto } from '../../../../node/net/stack/noise-crypto.ts'
import { pathOf } from '../../../../node/net/transport/duplex-connection.ts'
import { startStack } from './stack.ts'

/** The methods that each file calls or replaces. */
const HOOKS: Readonly<Record<string, readonly string[]>> = {
  'admission/stream-guard.ts': ['connection.muxer.addEventListener'],
  'connections/keepalive.ts': ['connection.maConn.addEventListener', 'connection.muxer.ping'],
  'dht/kad.ts': [
    'dht.components.connectionManager.openStream',
    'dht.providers.getProviders',
    'dht.network.sendRequest',
    'dht.network.sendMessage',
    ...['find', 'closestPeers', 'add', 'remove', 'addEventListener', 'closestPeerTagger.stop'].map(
      (name) => `dht.routingTable.${name}`,
    ),
  ],
  'links/link-monitor.ts': ['connection.muxer.maConn.decoder.buffer.subarray'],
  'nat/path-changes.ts': ['pubsub.onPeerConnected'],
  'pubsub/events.ts': ['pubsub.getMeshPeers'],
  'pubsub/guard.ts': [
    'pubsub.pipePeerReadStream',
    'pubsub.decodeRpc',
    'pubsub.handleReceivedRpc',
    'pubsub.handlePeerReadStreamError',
  ],
  'stack/circuit-relay.ts': ['relay.constructor.prototype.handleConnect', 'relay.stopHop'],
  'stack/reservation-store.ts': [
    'reservations.addRelay',
    'reservations.cancelReservations',
    'reservations.addEventListener',
  ],
}

test('libp2p still has the private members that roost uses', async () => {
  const [{ libp2p, reservations }, other] = [await startStack(), await startStack()]
  const connection = await libp2p.dial(other.libp2p.getMultiaddrs())
  const roots = { ...libp2p.services, reservations, connection }
  const memberAt = (path: string): unknown => path.split('.').reduce((owner, name) => Object(owner)[name], roots)
  const missing = Object.entries(HOOKS).flatMap(([file, paths]) =>
    paths.filter((path) => typeof memberAt(path) !== 'function').map((path) => `${file} needs ${path}`),
  )
  expect(missing).toEqual([])
  expect(pathOf(connection), 'a connection shares its timeline with its socket').toBe('tcp')
})

test("libp2p's services go through the peer store methods that the cache replaces", async () => {
  const [{ libp2p }, other] = [await startStack(), await startStack()]
  const merge = vi.spyOn(libp2p.peerStore, 'merge')
  await libp2p.services.ping.ping(other.libp2p.getMultiaddrs())
  expect(merge).toHaveBeenCalled()
})

test("Noise uses roost's ciphers, which agree with its own although their keys are cached", async () => {
  const encrypt = vi.spyOn(noiseCrypto, 'chaCha20Poly1305Encrypt')
  onTestFinished(() => encrypt.mockRestore())
  const [one, other] = [await startStack(), await startStack()]
  await one.libp2p.dial(other.libp2p.getMultiaddrs())
  expect(encrypt).toHaveBeenCalled()

  const plain = Buffer.alloc(5_000, 'plain')
  const rest = [Buffer.alloc(12, 1), Buffer.alloc(0), Buffer.alloc(32, 2)] as const
  const sealed = noiseCrypto.chaCha20Poly1305Encrypt(plain, ...rest)
  for (const crypto of [defaultCrypto, noiseCrypto])
    expect(Buffer.from(crypto.chaCha20Poly1305Decrypt(sealed, ...rest).subarray())).toEqual(plain)
})
