import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import type { DialBackReply } from '../../../../node/net/dial-back.ts'
import { ReachMonitor } from '../../../../node/net/nat/reach-monitor.ts'
import type { DirectPeer } from '../../../../node/net/nat/reach-monitor.ts'
import { MemoryLog } from '../grid.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }))
afterEach(() => void vi.useRealTimers())

const NEAR = '10.1.'
const peer = (name: string, host: string, isInbound = false): DirectPeer => ({ peer: name, host, isInbound, ageMs: 0 })

/** Creates a monitor whose peers answer dial-back requests from a table. */
function watch(answers: Readonly<Record<string, boolean | 'silent'>>, host = '192.0.2.1') {
  const conditions = { peers: [] as DirectPeer[], networkLocation: 'here', ports: [7667] }
  const asked: string[] = []
  const verdicts: boolean[] = []
  const kept: boolean[] = []
  const made = new ReachMonitor({
    nowMs: () => performance.now(),
    log: new MemoryLog(),
    peers: () => conditions.peers,
    isConnected: () => conditions.peers.length > 0,
    isNear: (host) => host.startsWith(NEAR),
    networkLocation: () => conditions.networkLocation,
    ports: () => conditions.ports,
    ask: async (name): Promise<DialBackReply> => {
      asked.push(name)
      if (answers[name] === 'silent') throw new Error('no answer')
      return { host, open: answers[name] ? [7667] : [] }
    },
    relays: { keep: (isWanted) => void kept.push(isWanted), peers: () => [] },
    onVerdict: (isReachable) => void verdicts.push(isReachable),
    onTick: () => {},
  })
  made.start()
  return { made, conditions, asked, verdicts, kept, pass: (ms: number) => vi.advanceTimersByTimeAsync(ms) }
}

describe('reachability', () => {
  test('is checked after a grace period with two peers in different networks', async () => {
    const { made, conditions, asked, verdicts, pass } = watch({ a: true, b: true, c: true })
    conditions.peers = [peer('a', '198.51.100.1'), peer('b', '198.51.100.2'), peer('c', '203.0.113.1')]
    await pass(2_000)
    expect(asked).toEqual([])
    await pass(3_000)
    expect(asked).toEqual(['a', 'c'])
    expect(verdicts).toEqual([true])
    expect(made.state()).toBe('reachable')
    await pass(60_000)
    expect(asked).toHaveLength(2)
    made.stop()
  })

  test('is decided by a third peer on a tie, ignoring silent peers', async () => {
    const { conditions, asked, verdicts, kept, pass } = watch({ a: true, b: 'silent', c: false, d: false })
    conditions.peers = ['a', 'b', 'c', 'd'].map((name, index) => peer(name, `203.0.${index}.1`))
    await pass(5_000)
    expect(asked).toEqual(['a', 'b', 'c', 'd'])
    expect(verdicts).toEqual([false])
    await pass(1_000)
    expect(kept.at(-1)).toBe(true)
  })

  test.each([
    ['is kept if a peer that has connected fails to dial back once', true, [true]],
    ['is lost if a peer that has connected fails to dial back twice', false, [true, false]],
  ])('%s', async (_, secondAnswer, expected) => {
    const answers = { a: false }
    const { made, conditions, asked, verdicts, pass } = watch(answers)
    conditions.peers = [peer('a', '198.51.100.1', true)]
    await pass(2_000)
    const checking = made.check()
    await pass(1_000)
    answers.a = secondAnswer
    await pass(2_000)
    await checking
    expect(asked).toEqual(['a', 'a'])
    expect(verdicts).toEqual(expected)
    made.stop()
  })

  test('is decided by the most distant peers, not by neighbours behind the same NAT', async () => {
    const { conditions, asked, verdicts, pass } = watch({ far: false })
    conditions.peers = [peer('neighbour', `${NEAR}0.7`, true), peer('far', '203.0.113.1')]
    await pass(5_000)
    expect(asked).toEqual(['far'])
    expect(verdicts).toEqual([false])
  })

  test('is proved by an inbound connection, but checked again after a move', async () => {
    const { conditions, asked, verdicts, pass } = watch({ a: false })
    conditions.peers = [peer('a', '203.0.113.1', true)]
    await pass(5_000)
    expect([asked, verdicts]).toEqual([[], [true]])
    conditions.networkLocation = 'elsewhere'
    await pass(2_000)
    expect([asked, verdicts]).toEqual([['a'], [true, false]])
  })

  test.each([
    ['192.168.3.254', true],
    [`${NEAR}0.1`, false],
  ])('a failed dial-back to %s from a peer that has connected leaves it reachable: %s', async (seenAs, isReachable) => {
    const { made, conditions, pass } = watch({ a: false }, seenAs)
    conditions.peers = [peer('a', `${NEAR}0.254`, true)]
    await Promise.all([made.check(), pass(3_000)])
    expect(made.isReachable).toBe(isReachable)
  })

  test('includes the observed addresses, which are discarded after a move', async () => {
    const { made, conditions, pass } = watch({ a: true })
    conditions.peers = [peer('a', '203.0.113.1')]
    await pass(5_000)
    expect(made.seenAt()).toEqual([{ host: '192.0.2.1', port: 7667 }])
    conditions.networkLocation = 'elsewhere'
    expect(made.seenAt()).toEqual([])
    await pass(2_000)
    expect(made.seenAt()).toHaveLength(1)
    made.stop()
  })

  test('is checked every minute while the node is unreachable', async () => {
    const answers: Record<string, boolean> = { a: false }
    const { conditions, asked, verdicts, pass } = watch(answers)
    conditions.peers = [peer('a', '203.0.113.1')]
    await pass(5_000)
    answers['a'] = true
    await pass(60_000)
    expect(asked).toHaveLength(2)
    expect(verdicts).toEqual([false, true])
  })

  test('is false without a check if the node does not listen', async () => {
    const { conditions, asked, verdicts, pass } = watch({ a: true })
    conditions.ports = []
    conditions.peers = [peer('a', '203.0.113.1')]
    await pass(1_000)
    expect([asked, verdicts]).toEqual([[], [false]])
  })
})
