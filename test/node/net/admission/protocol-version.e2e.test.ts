import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, expect, test } from 'vitest'
import { PROTOCOL_VERSION } from '../../../../overlay/index.ts'
import { TestGrid } from '../grid.ts'
import { makeOutsider } from '../outsider.ts'

let grid = new TestGrid()
afterEach(async () => {
  await grid.stop()
  grid = new TestGrid()
})

/** Starts a peer that does only what the frozen refusal needs. */
async function startPeer(version: number) {
  const peer = await makeOutsider()
  await peer.handle([`/roost/admission/${version}`, `/roost/join/${version}`], () => {})
  await peer.start()
  const addresses = peer.getMultiaddrs().map(String)
  return Object.assign(peer, { id: peer.peerId.toString(), addresses, [Symbol.asyncDispose]: async () => peer.stop() })
}

test.each([
  [1, /^upgrade roost on 12D3/],
  [PROTOCOL_VERSION + 1, /^upgrade roost on this machine/],
])('a peer with protocol version %i can be neither reached nor joined', async (version, hint) => {
  const { network } = await grid.add()
  await using peer = await startPeer(version)
  network.know(peer.id, peer.addresses)
  await expect(network.connect(peer.id)).rejects.toMatchObject({
    code: 'PEER_UNREACHABLE',
    message: expect.stringContaining(`protocol version ${version}, not ${PROTOCOL_VERSION}`),
    hint: expect.stringMatching(hint),
  })
  expect(network.otherVersions.of(peer.id)).toBe(version)
  await expect(network.requestJoin(peer.addresses, {})).rejects.toMatchObject({ code: 'PROTOCOL_MISMATCH' })
})

test('any release can read the refusal, and is recognised when it dials', async () => {
  const { network } = await grid.add()
  await using peer = await startPeer(1)
  const connection = await peer.dial(multiaddr(network.addresses()[0]!))
  await expect(connection.newStream('/roost/admission/1')).rejects.toMatchObject({ name: 'UnsupportedProtocolError' })
  const listed = async () => (await peer.peerStore.get(connection.remotePeer)).protocols
  await expect
    .poll(async () => (await listed()).filter((id) => /^\/roost\/(admission|join)\//.test(id)).sort())
    .toEqual([`/roost/admission/${PROTOCOL_VERSION}`, `/roost/join/${PROTOCOL_VERSION}`])
  await expect.poll(() => network.otherVersions.list()).toEqual([peer.id])
})

test('nodes of the same version are not reported', async () => {
  const nodes = await grid.addConnected(2)
  expect(nodes.flatMap(({ network }) => network.otherVersions.list())).toEqual([])
})
