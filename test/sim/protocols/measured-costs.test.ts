import { expect, test } from 'vitest'
import {
  callWire,
  type DiscoveryNode,
  type DiscoveryProtocol,
  messageWire,
  type NodeContext,
  type Report,
  simulate,
} from '../../../sim/library.ts'
import { DIRECTORY_MS, withDirectory } from './directory.ts'

const SMALL = { nodes: 8, cycles: 2, queries: 10, share: 0.5 }
const CLAIM = { peers: [], contactCount: 0, checkCount: 0, roundTripCount: 0 }

/** Runs a protocol in which each node knows the two that follow it in a ring, which a server has sent. */
function run(
  start: (node: NodeContext, next: (step: number) => string) => DiscoveryNode['find'],
  queryWires: string[] = [],
): Promise<Report> {
  const protocol: DiscoveryProtocol = {
    name: 'modest',
    queryWires,
    setup: () =>
      withDirectory((node, profiles) => {
        const next = (step: number): string => {
          const place = profiles.findIndex(({ peer }) => peer === node.host.self)
          return profiles[(place + step) % profiles.length]!.peer
        }
        return { storedCount: () => 0, find: start(node, next) }
      }),
  }
  return simulate('selection', { ...SMALL, protocol })
}

function costsOf({ sections }: Report): unknown[] {
  const { contacts, contactsWithChecks, roundTrips } = sections['selection'] as Record<string, Record<string, number>>
  return [contacts!['mean'], contactsWithChecks!['mean'], roundTrips!['p99'], sections['cost']!['messagesPerQuery']]
}

test('counts confirmations that a protocol does not report', async () => {
  const report = await run(({ confirm }, next) => async ({ where }) => {
    await Promise.all([confirm(next(1), where), confirm(next(2), where)])
    return CLAIM
  })
  expect(costsOf(report)).toEqual([0, 2, 0, 4])
})

test('counts parallel, sequential and failed calls on a wire that the protocol does not list', async () => {
  const report = await run(({ host }, next) => {
    const env = host.serve(callWire('/ask/1'), { answer: () => true })
    const ask = (peer: string): Promise<unknown> => env.call(peer, 1, { timeoutMs: 500 }).catch(() => false)
    return async () => {
      await Promise.all([ask(next(1)), ask(next(2))])
      await ask('absent')
      await env.sleep(10)
      await ask(next(1))
      return CLAIM
    }
  })
  expect(costsOf(report)).toEqual([4, 4, 3, 6])
  expect(report.sections['cost']!['upkeepBytesPerNodePerSecond']).toBe(0)
})

test('counts the messages that other nodes forward, but not the answer to the origin', async () => {
  const report = await run(
    ({ host }, next) => {
      const waiting: (() => void)[] = []
      const env = host.mount<{ origin: string; hops: number }, never, never>(
        messageWire('/walk/1'),
        {
          start() {},
          wake() {},
          receive(_from, { origin, hops }) {
            if (origin === host.self) waiting.shift()!()
            else env.send(hops === 3 ? origin : next(1), { origin, hops: hops + 1 })
          },
        },
        () => {},
      )
      return () =>
        new Promise((resolve) => {
          waiting.push(() => resolve(CLAIM))
          env.send(next(1), { origin: host.self, hops: 1 })
        })
    },
    ['/walk/1'],
  )
  expect(costsOf(report)).toEqual([3, 3, 3, 4])
})

test('warns if messages on a wire for queries follow from no query', async () => {
  const { warnings } = await run(
    ({ host }, next) => {
      host.mount<number, undefined, never>(
        messageWire('/batch/1'),
        {
          start: (env) => env.wakeAfter(DIRECTORY_MS + 1_000, undefined),
          wake(_timer, env) {
            env.send(next(1), 1)
            env.wakeAfter(1_000, undefined)
          },
          receive() {},
        },
        () => {},
      )
      return async () => CLAIM
    },
    ['/batch/1'],
  )
  expect(warnings).toContainEqual(expect.stringContaining('Contacts and round trips may be too low'))
})
