import type { Libp2p, Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { PeerVersions } from '../../../../node/net/admission/protocol-version.ts'
import { Counters } from '../../../../node/net/base/counters.ts'
import { Gate } from '../../../../node/net/admission/gate.ts'
import { RELAYED_JOINS_COUNT_MAX, JoinRelay } from '../../../../node/net/admission/join-relay.ts'
import { MemoryLog, until, passwordAdmission } from '../grid.ts'
import { makeOutsider } from '../outsider.ts'

/** Sets up streams from an unadmitted peer to a protocol behind `JoinRelay`. */

const PROTOCOL = '/test/1'
const counters = new Counters()
const passed: Stream[] = []
let gate: Gate
let relay: Libp2p
let nonMember: Libp2p

beforeAll(async () => {
  ;[relay, nonMember] = [await makeOutsider(), await makeOutsider()]
  const log = new MemoryLog()
  gate = new Gate({
    log,
    counters,
    admission: passwordAdmission('friend'),
    versions: new PeerVersions(() => 0, new MemoryLog()),
  })
  await gate.attach(relay)
  const joinRelay = new JoinRelay(gate, counters)
  await relay.handle(
    PROTOCOL,
    joinRelay.handler((stream) => void passed.push(stream)),
    { maxInboundStreams: 2 * RELAYED_JOINS_COUNT_MAX },
  )
})
afterAll(() => Promise.all([relay.stop(), nonMember.stop()]))

async function open(): Promise<Stream> {
  return await nonMember.dialProtocol(relay.getMultiaddrs(), PROTOCOL, {
    maxOutboundStreams: 2 * RELAYED_JOINS_COUNT_MAX,
  })
}

test('limits concurrent non-member streams and frees their slots when they close', async () => {
  const streams = await Promise.all(Array.from({ length: RELAYED_JOINS_COUNT_MAX }, open))
  await until('they are in', () => passed.length === RELAYED_JOINS_COUNT_MAX)
  const refused = await open()
  await until('it is refused', () => refused.status !== 'open')
  expect(passed.length).toBe(RELAYED_JOINS_COUNT_MAX)
  expect(counters.get('gate_refused_streams')).toBe(1)
  for (const stream of streams) stream.abort(new Error('enough'))
  await until('they are gone', () => passed.every(({ status }) => status !== 'open'))
  await open()
  await until('one more is in', () => passed.length === RELAYED_JOINS_COUNT_MAX + 1)
  expect(counters.get('relay_strangers')).toBe(RELAYED_JOINS_COUNT_MAX + 1)
})

test('aborts a stream that sends more than a join needs', async () => {
  const stream = await open()
  await until('it is in', () => passed.at(-1)!.status === 'open')
  let receivedBytes = 0
  passed.at(-1)!.addEventListener('message', ({ data }) => (receivedBytes += data.byteLength))
  for (let count = 0; count < 20 && stream.status === 'open'; count++) stream.send(new Uint8Array(16_384))
  await until('it is ended', () => stream.status !== 'open')
  expect(receivedBytes).toBeLessThanOrEqual(2 * 131_072)
})

test('a connection through a relay is not taken for a probe of that relay', async () => {
  const address = '/ip4/127.0.0.1/tcp/7667'
  const direct = `${address}/p2p/${String(relay.peerId)}`
  const relayed = `${direct}/p2p-circuit/p2p/${String(nonMember.peerId)}`
  const isProbe = (to: string): boolean => gate.isProbe({ direction: 'outbound', remoteAddr: multiaddr(to) })
  expect(await gate.whileProbing(address, async () => [direct, relayed].map(isProbe))).toEqual([true, false])
})
