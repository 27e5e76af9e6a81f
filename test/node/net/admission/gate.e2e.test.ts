import { setTimeout as sleep } from 'node:timers/promises'
import type { Libp2p } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, describe, expect, test } from 'vitest'
import type { Admission } from '../../../../node/net/index.ts'
import { encode } from '../../../../node/codec/index.ts'
import { encodeEnvelope } from '../../../../node/net/framing/envelope.ts'
import { UNADMITTED_COUNT_MAX, UNADMITTED_MS } from '../../../../node/net/admission/gate.ts'
import { RoostError } from '../../../../overlay/index.ts'
import type { Plain } from '../../../../overlay/index.ts'
import { questionWire } from '../../../suite/env-probe.ts'
import { TestGrid, introduce, until, passwordAdmission } from '../grid.ts'
import type { TestNode } from '../grid.ts'
import { dialNetwork, streamOutcome, frame, makeOutsider } from '../outsider.ts'

const grid = new TestGrid()
const outsiders: Libp2p[] = []
afterEach(async () => {
  await grid.stop()
  await Promise.all(outsiders.splice(0).map((outsider) => outsider.stop()))
})

async function outsider(): Promise<Libp2p> {
  const made = await makeOutsider()
  outsiders.push(made)
  return made
}

const CLOSED = ['/roost/grid/1', '/roost/http/1', '/roost/kad/1', '/meshsub/1.1.0', '/meshsub/1.2.0']

describe('a non-member', () => {
  test.each(CLOSED)('has its %s streams aborted without a response', async (protocol) => {
    const { network } = await grid.add()
    const connection = await dialNetwork(await outsider(), network)
    const admission = await connection.newStream('/roost/admission/2')
    admission.send(frame(encode([true, { word: 'foe' }])))
    await until('a refusal', () => network.metrics()['gate_refused_connections'] === 1)
    const stream = await connection.newStream(protocol).catch(() => undefined)
    // If protocol negotiation failed, the node does not support it at all and there is no stream to check.
    if (stream === undefined) return
    const outcome = streamOutcome(stream)
    if (stream.status === 'open') stream.send(new TextEncoder().encode('GET / HTTP/1.1\r\nhost: x\r\n\r\n'))
    expect(await outcome).toEqual({ ended: true, received: 0 })
    expect(connection.status).toBe('open')
    expect(network.metrics()['gate_refused_streams']).toBe(1)
  })

  test('is disconnected if it stays silent', async () => {
    const { network } = await grid.add()
    const silent = await outsider()
    const startedMs = performance.now()
    const connection = await dialNetwork(silent, network)
    while (connection.status === 'open' && performance.now() - startedMs < 2 * UNADMITTED_MS) await sleep(100)
    expect(connection.status).not.toBe('open')
    expect(performance.now() - startedMs).toBeGreaterThan(UNADMITTED_MS - 100)
  })

  test('cannot reach any service or protocol handler', async () => {
    const { network } = await grid.add()
    let askedCount = 0
    network.serve(questionWire, {
      answer: (_, { text }) => {
        askedCount++
        return { text }
      },
    })
    network.serveHttp((_request, response) => {
      askedCount++
      response.end('secret')
    })
    const connection = await dialNetwork(await outsider(), network)
    const body = encode({ text: 'let me in' })
    const request = encodeEnvelope({ channel: questionWire.id, kind: 'request', id: 1, body })
    const stream = await connection.newStream('/roost/grid/1')
    stream.send(frame(request))
    const http = await connection.newStream('/roost/http/1')
    http.send(new TextEncoder().encode('GET / HTTP/1.1\r\nhost: x\r\n\r\n'))
    await sleep(300)
    expect(askedCount).toBe(0)
    // A failed admission aborts the waiting streams.
    const admission = await connection.newStream('/roost/admission/2')
    admission.send(frame(encode([true, { word: 'foe' }])))
    const outcomes = await Promise.all([streamOutcome(stream), streamOutcome(http)])
    expect(outcomes).toEqual([
      { ended: true, received: 0 },
      { ended: true, received: 0 },
    ])
    expect(askedCount).toBe(0)
    expect(network.connected()).toEqual([])
    expect(network.metrics()['gate_refused_streams']).toBe(2)
  })

  test('receives no kad-dht or gossipsub streams', async () => {
    const { network } = await grid.add()
    const nonMember = await outsider()
    const opened: string[] = []
    for (const protocol of CLOSED) await nonMember.handle(protocol, () => void opened.push(protocol))
    await dialNetwork(nonMember, network)
    await sleep(1_500)
    expect(opened).toEqual([])
    expect(network.metrics()['dht_table_peers_count']).toBe(0)
  })

  test('can use identify, ping and join', async () => {
    const joined: unknown[] = []
    const { network } = await grid.add({
      admission: {
        ...passwordAdmission('friend'),
        join: (_peer, request) => {
          joined.push(request)
          return { welcome: true }
        },
      },
    })
    const connection = await dialNetwork(await outsider(), network)
    const ping = await connection.newStream('/ipfs/ping/1.0.0')
    let echoedBytes = 0
    ping.addEventListener('message', ({ data }) => (echoedBytes += data.byteLength))
    ping.send(new Uint8Array(32))
    await expect.poll(() => echoedBytes).toBe(32)
    const join = await connection.newStream('/roost/join/2')
    join.send(frame(encode([true, { ticket: 't' }])))
    expect((await streamOutcome(join, 2_000)).received).toBeGreaterThan(0)
    expect(joined).toEqual([{ ticket: 't' }])
  })

  test('cannot exceed the connection limit, and members can connect after its flood', async () => {
    const member = await grid.add()
    const flood = await Promise.all(Array.from({ length: 16 }, outsider))
    const address = multiaddr(member.network.addresses()[0]!)
    const overflows = (): boolean => (member.network.metrics()['gate_overflow_connections'] ?? 0) > 0
    // Connections also time out, so a slow machine needs more of them to reach the limit.
    await Promise.all(
      flood.map(async (one) => {
        // `force` opens a new connection each time.
        for (let count = 0; count < 30 && !overflows(); count++)
          await one.dial(address, { force: true }).catch(() => {})
      }),
    )
    const metrics = member.network.metrics()
    expect(metrics['unadmitted_connections_count']).toBeLessThanOrEqual(UNADMITTED_COUNT_MAX)
    expect(metrics['gate_overflow_connections']).toBeGreaterThan(0)
    // During the flood the limit also applies to members, but only temporarily.
    await Promise.all(flood.map((one) => one.stop()))
    const friend = await grid.add()
    await until('a member gets in', () =>
      friend.network.connect(member.network.self).then(
        () => true,
        () => false,
      ),
    )
  })
})

describe('a member', () => {
  test('is admitted by both sides on one connection, and either side can call immediately', async () => {
    const [left, right] = await grid.addConnected(2)
    const answer = { answer: (_: string, { text }: { text: string }) => ({ text: `re ${text}` }) }
    const [ask, askBack] = [left!, right!].map(({ network }) => network.serve(questionWire, answer))
    const calls = [
      ask!.call(right!.network.self, { text: 'a' }, { timeoutMs: 5_000 }),
      askBack!.call(left!.network.self, { text: 'b' }, { timeoutMs: 5_000 }),
    ]
    expect(await Promise.all(calls)).toEqual([{ text: 're a' }, { text: 're b' }])
    expect(left!.network.metrics()['connections_count']).toBe(1)
    expect(left!.network.connected()).toEqual([right!.network.self])
  })

  test('gets a specific error for wrong or missing credentials', async () => {
    const host = await grid.add()
    const foe = await grid.add({ admission: passwordAdmission('foe') })
    const anonymous = await grid.add({ admission: passwordAdmission(undefined) })
    await expect(foe.network.connect(host.network.self)).rejects.toMatchObject({ code: 'CREDENTIAL_INVALID' })
    await expect(anonymous.network.connect(host.network.self)).rejects.toMatchObject({ code: 'NOT_ADMITTED' })
    expect(host.network.connected()).toEqual([])
  })

  test('that rejects our credentials leaves both sides unadmitted', async () => {
    const host = await grid.add()
    const strict: Admission = {
      ...passwordAdmission('friend'),
      check: () => {
        throw new RoostError('CREDENTIAL_EXPIRED', 'yours is old')
      },
    }
    const picky = await grid.add({ admission: strict })
    await expect(picky.network.connect(host.network.self)).rejects.toMatchObject({ code: 'CREDENTIAL_EXPIRED' })
    await expect(host.network.connect(picky.network.self)).rejects.toMatchObject({ code: 'CREDENTIAL_EXPIRED' })
    await until('no connections', () => host.network.metrics()['admitted_peers_count'] === 0)
  })

  test('is disconnected when its credentials expire', async () => {
    let untilMs = 0
    const admission = passwordAdmission('friend', { untilMs: () => (untilMs ||= Date.now() + 1_500) })
    const host = await grid.add({ admission })
    const joiner = await grid.add()
    await joiner.network.connect(host.network.self)
    await until('admission', () => host.network.connected().includes(joiner.network.self))
    await until('the end', () => joiner.network.connected().length === 0)
    expect(Date.now()).toBeGreaterThanOrEqual(untilMs)
    expect(host.network.metrics()['gate_expired_connections']).toBe(1)
    await expect(joiner.network.connect(host.network.self)).rejects.toMatchObject({ code: 'CREDENTIAL_EXPIRED' })
  })

  test('is reported as lost once, when its last connection closes', async () => {
    const [host, joiner] = [await grid.add(), await grid.add()]
    const lost: string[] = []
    host.network.onLost((peer) => lost.push(peer))
    await joiner.network.connect(host.network.self)
    await until('both admitted', () => host.network.connected().length === 1)
    expect(lost).toEqual([])
    await joiner.network.stop()
    await until('the loss is reported', () => lost.length > 0)
    expect(lost).toEqual([joiner.network.self])
  })

  test('is reported as admitted once, and again after reconnecting', async () => {
    const host = await grid.add()
    const seen: string[] = []
    const stop = host.network.onAdmitted((peer) => seen.push(peer))
    const joiner = await grid.add()
    await joiner.network.connect(host.network.self)
    await joiner.network.connect(host.network.self)
    await until('the first', () => seen.length === 1)
    host.network.disconnect(joiner.network.self, 'test')
    await until('gone', () => joiner.network.connected().length === 0)
    await joiner.network.connect(host.network.self)
    await until('the second', () => seen.length === 2)
    stop()
    expect(seen).toEqual([joiner.network.self, joiner.network.self])
  })
})

describe('joining', () => {
  test('uses the first reachable address and returns the reply and the peer', async () => {
    const host = await hostThatAnswers((request) => ({ got: request as string }))
    const joiner = await grid.add({ admission: passwordAdmission(undefined) })
    const addresses = ['/ip4/127.0.0.1/tcp/1', ...host.network.addresses()]
    const { peer, reply } = await joiner.network.requestJoin(addresses, 'ticket')
    expect(peer).toBe(host.network.self)
    expect(reply).toEqual({ got: 'ticket' })
    expect(host.network.connected()).toEqual([])
  })

  test('passes on the remote error', async () => {
    const host = await hostThatAnswers(() => {
      throw new RoostError('TICKET_USED', 'that one is spent')
    })
    const joiner = await grid.add({ admission: passwordAdmission(undefined) })
    await expect(joiner.network.requestJoin(host.network.addresses(), 'x')).rejects.toMatchObject({
      code: 'TICKET_USED',
      message: 'that one is spent',
    })
  })

  test('reports a handler bug as INTERNAL without leaking its message', async () => {
    const host = await hostThatAnswers(() => {
      throw new TypeError('secret /etc/path')
    })
    const joiner = await grid.add({ admission: passwordAdmission(undefined) })
    const failed = await joiner.network.requestJoin(host.network.addresses(), 'x').catch((thrown: unknown) => thrown)
    expect(failed).toMatchObject({ code: 'INTERNAL' })
    expect(String(failed)).not.toContain('secret')
  })

  test('fails with PEER_UNREACHABLE if a different peer answers', async () => {
    const host = await hostThatAnswers(() => 'welcome')
    const other = await grid.add()
    const joiner = await grid.add({ admission: passwordAdmission(undefined) })
    const address = host.network.addresses()[0]!.replace(host.network.self, other.network.self)
    await expect(joiner.network.requestJoin([address], 'x')).rejects.toMatchObject({ code: 'PEER_UNREACHABLE' })
  })

  test('works for a node whose credentials were rejected', async () => {
    const host = await hostThatAnswers(() => 'welcome back')
    const joiner = await grid.add({ admission: passwordAdmission('foe') })
    for (let attempt = 0; attempt < 5; attempt++) {
      const { reply } = await joiner.network.requestJoin(host.network.addresses(), 'x')
      expect(reply).toBe('welcome back')
    }
  })

  test('lets the node connect as a member without restarting its network', async () => {
    let word: string | undefined
    const host = await hostThatAnswers(() => 'friend')
    const joiner = await grid.add({
      admission: { ...passwordAdmission('friend'), present: () => (word === undefined ? undefined : { word }) },
    })
    word = (await joiner.network.requestJoin(host.network.addresses(), 'x')).reply as string
    introduce(joiner.network, host.network)
    await joiner.network.connect(host.network.self)
    await until('admitted', () => host.network.connected().includes(joiner.network.self))
  })

  async function hostThatAnswers(join: (request: unknown) => Plain): Promise<TestNode> {
    return await grid.add({ admission: { ...passwordAdmission('friend'), join: (_peer, request) => join(request) } })
  }
})
