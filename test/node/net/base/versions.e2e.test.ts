import { afterEach, describe, expect, test } from 'vitest'
import { Versions } from '../../../../node/net/base/versions.ts'
import { callWithNegotiation, newestCallWire } from '../../../../node/net/messaging/translation.ts'
import { RoostError, shape } from '../../../../overlay/index.ts'
import type { CallWire, Env, Protocol, Wire } from '../../../../overlay/index.ts'
import { TestGrid, until } from '../grid.ts'
import { makeOutsider } from '../outsider.ts'

/** A test protocol. Version 1 has a name, version 2 adds a mood, and version 9 is incompatible. */
interface Greeting {
  readonly name: string
  readonly mood: string
}

const parse1 = shape.record({ name: shape.text(100) })
const parse2 = shape.record({ name: shape.text(100), mood: shape.text(100) })
const read1 = (value: unknown): Greeting => ({ ...parse1(value, 'greeting'), mood: 'unsaid' })
const read2 = (value: unknown): Greeting => parse2(value, 'greeting')
const say1 = ({ name }: Greeting) => ({ name })

function messageWire(...versions: readonly (1 | 2 | 9)[]): Wire<Greeting> {
  const [newest, ...older] = versions
  return {
    id: `/roost/test-greeting/${newest}`,
    messageBytesMax: 1_000,
    parse: newest === 1 ? read1 : read2,
    older: older.map((version) => ({ id: `/roost/test-greeting/${version}`, parse: read1, express: say1 })),
  }
}

function callWire(...versions: readonly (1 | 2 | 9)[]): CallWire<Greeting, Greeting> {
  const [newest, ...older] = versions
  const read = newest === 1 ? read1 : read2
  return {
    id: `/roost/test-asking/${newest}`,
    messageBytesMax: 1_000,
    parseRequest: read,
    parseReply: read,
    older: older.map((version) => ({
      id: `/roost/test-asking/${version}`,
      parseRequest: read1,
      parseReply: read1,
      expressRequest: say1,
      expressReply: say1,
    })),
  }
}

class Listener implements Protocol<Greeting, never, never> {
  readonly heard: Greeting[] = []
  start(): void {}
  receive(_from: string, message: Greeting): void {
    this.heard.push(message)
  }
  wake(): void {}
}

const echo = { answer: (_: string, greeting: Greeting) => greeting }
const ADA = { name: 'Ada', mood: 'merry' }
const PATIENT = { timeoutMs: 10_000 }

let grid = new TestGrid()
afterEach(async () => {
  await grid.stop()
  grid = new TestGrid()
})

describe('version negotiation', () => {
  test('RPCs use the highest common version in both directions', async () => {
    const [newer, older] = await grid.addConnected(2)
    const asNewer = newer!.network.serve(callWire(2, 1), echo)
    const asOlder = older!.network.serve(callWire(1), echo)
    expect(await asNewer.call(older!.network.self, ADA, PATIENT)).toEqual({ name: 'Ada', mood: 'unsaid' })
    expect(await asOlder.call(newer!.network.self, ADA, PATIENT)).toEqual({ name: 'Ada', mood: 'unsaid' })

    const third = await grid.add()
    const asThird = third.network.serve(callWire(2, 1), echo)
    expect(await asThird.call(newer!.network.self, ADA, PATIENT)).toEqual(ADA)
  })

  test("the peer's version is cached after the first rejection", async () => {
    const [newer, older] = await grid.addConnected(2)
    const asNewer = newer!.network.serve(callWire(2, 1), echo)
    older!.network.serve(callWire(1), echo)
    for (let round = 0; round < 5; round++) await asNewer.call(older!.network.self, ADA, PATIENT)
    expect(older!.network.metrics()['grid_unknown_protocol_frames']).toBe(1)
  })

  test('an incompatible version is reported to the caller and logged', async () => {
    const [ours, strange] = await grid.addConnected(2)
    const asOurs = ours!.network.serve(callWire(2, 1), echo)
    strange!.network.serve(callWire(9), echo)
    await expect(asOurs.call(strange!.network.self, ADA, PATIENT)).rejects.toMatchObject({
      code: 'PROTOCOL_UNKNOWN',
      certain: true,
      message: expect.stringContaining('supports version 9 of /roost/test-asking, but not ours (versions 2 and 1)'),
      hint: expect.stringContaining('upgrade roost on this machine'),
    })
    expect(ours!.network.mismatches()).toMatchObject([
      {
        peer: strange!.network.self,
        theirs: ['/roost/test-asking/9'],
        ours: ['/roost/test-asking/2', '/roost/test-asking/1'],
      },
    ])
    expect(ours!.log.lines).toContainEqual(
      expect.objectContaining({ level: 'warn', message: 'no protocol version in common with a peer' }),
    )
  })

  test('one-way messages switch versions after the first is lost', async () => {
    const [newer, older] = await grid.addConnected(2)
    const atNewer = new Listener()
    const atOlder = new Listener()
    const env: Env<Greeting, never, never> = newer!.network.mount(messageWire(2, 1), atNewer, () => {})
    const other = older!.network.mount(messageWire(1), atOlder, () => {})
    await until('the older one hears', () => {
      env.send(older!.network.self, ADA)
      return atOlder.heard.length > 0
    })
    expect(atOlder.heard[0]).toEqual({ name: 'Ada', mood: 'unsaid' })
    other.send(newer!.network.self, ADA)
    await until('the newer one hears', () => atNewer.heard.length > 0)
    expect(older!.network.metrics()['grid_malformed_frames'] ?? 0).toBe(0)
  })

  test('a protocol works once the peer starts it later', async () => {
    const [early, late] = await grid.addConnected(2)
    const env = early!.network.serve(callWire(1), echo)
    await expect(env.call(late!.network.self, ADA, PATIENT)).rejects.toMatchObject({ code: 'PROTOCOL_UNKNOWN' })
    late!.network.serve(callWire(1), echo)
    expect(await env.call(late!.network.self, ADA, PATIENT)).toMatchObject({ name: 'Ada' })
    expect(early!.network.mismatches()).toEqual([])
  })

  test('dialing a node with another admission version fails with PROTOCOL_UNKNOWN', async () => {
    const { network } = await grid.add()
    const nonMember = await makeOutsider()
    try {
      await nonMember.handle('/roost/admission/9', () => {})
      await nonMember.start()
      const peer = nonMember.peerId.toString()
      network.know(peer, nonMember.getMultiaddrs().map(String))
      await expect(network.connect(peer)).rejects.toMatchObject({
        code: 'PROTOCOL_UNKNOWN',
        message: expect.stringContaining('/roost/admission'),
      })
    } finally {
      await nonMember.stop()
    }
  })
})

test('retries stop if a peer rejects each version in favour of the other', async () => {
  const versions = new Versions({ nowMs: () => 0, onMismatch: () => {} })
  const asked: string[] = []
  const { older, ...newest } = callWire(2, 1)
  const asking = callWithNegotiation(
    { to: 'peer', request: ADA, versions: [newestCallWire(newest), ...older!], timeoutMs: 60_000 },
    { self: 'self', nowMs: () => 0, chosen: versions },
    async (id) => {
      asked.push(id.at(-1)!)
      const spoken = [id.endsWith('2') ? '/roost/test-asking/1' : '/roost/test-asking/2']
      throw new RoostError('PROTOCOL_UNKNOWN', 'not this one', { data: { spoken } })
    },
  )
  await expect(asking).rejects.toMatchObject({ code: 'PROTOCOL_UNKNOWN' })
  expect(asked).toEqual(['2', '1', '2'])
})

describe('the version cache', () => {
  const OURS = ['/roost/x/2', '/roost/x/1']
  const refusal = (spoken: unknown): RoostError => new RoostError('PROTOCOL_UNKNOWN', '', { data: { spoken } })
  const make = (nowMs = () => 0): Versions => new Versions({ nowMs, onMismatch: () => {} })

  test('tolerates malformed errors and accepts versions only of the rejected protocol', () => {
    const versions = make()
    for (const spoken of [undefined, null, 7, 'x', [7], ['/roost/y/1'], [], Array(100).fill('/roost/x/1')])
      versions.learn('peer', '/roost/x/2', refusal(spoken))
    expect(versions.choose('peer', OURS)).toBe('/roost/x/2')
    expect(versions.learn('peer', '/roost/x/2', refusal(['/roost/x/1']))).toBe(true)
    expect(versions.choose('peer', OURS)).toBe('/roost/x/1')
  })

  test('tries the newest version again after a peer disconnects', () => {
    const versions = make()
    versions.learn('peer', '/roost/x/2', refusal(['/roost/x/1']))
    versions.forget('peer')
    expect(versions.choose('peer', OURS)).toBe('/roost/x/2')
  })

  test('reports a mismatch until it expires', () => {
    let nowMs = 0
    const versions = make(() => nowMs)
    versions.learn('peer', '/roost/x/2', refusal(['/roost/x/9']))
    expect(() => versions.choose('peer', OURS)).toThrow('version 9')
    expect(versions.mismatches()).toHaveLength(1)
    nowMs = 3_600_000
    expect(versions.mismatches()).toEqual([])
  })
})
