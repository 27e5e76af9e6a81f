import { peerIdFromString } from '@libp2p/peer-id'
import { expect, test } from 'vitest'
import { generateKey } from '../../../../node/keys/index.ts'
import { decodeReply } from '../../../../node/net/dht/routing-rpc.ts'

const { id } = generateKey()
const field = (number: number, bytes: Iterable<number>): number[] => [8 * number + 2, [...bytes].length, ...bytes]
const peer = [...field(1, peerIdFromString(id).toMultihash().bytes), ...field(2, [4, 1]), ...field(2, [4, 2]), 24, 1]

test('reads closer nodes and providers, and skips other fields', () => {
  const reply = [8, 3, ...field(2, [9]), ...field(8, peer), ...field(9, peer), ...field(8, peer), 80, 0]
  const { closer, providers } = decodeReply(Uint8Array.from(reply))
  expect(closer.map((contact) => String(contact.id))).toEqual([id, id])
  expect(providers.map(({ addresses }) => addresses)).toEqual([[Uint8Array.of(4, 1), Uint8Array.of(4, 2)]])
})

test.each<[string, number[]]>([
  ['ends within a field', field(8, peer).slice(0, -1)],
  ['ends after a tag', [66]],
  ['has a node without an id', field(8, [])],
  ['has an invalid id', field(8, field(1, [1, 2, 3]))],
  ['has a fixed-width field', [13, 0, 0, 0, 0]],
])('rejects a reply that %s', (_, bytes) => {
  expect(() => decodeReply(Uint8Array.from(bytes))).toThrow()
})
