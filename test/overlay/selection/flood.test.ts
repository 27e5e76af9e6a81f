import { expect, test } from 'vitest'
import { hashOf, mintDescriptor, type PeerId } from '../../../overlay/index.ts'
import { Cell } from '../../../overlay/selection/cell.ts'
import { Flood } from '../../../overlay/selection/flood.ts'
import type { SelectionEvent, SelectionMessage, SelectionTimer } from '../../../overlay/selection/index.ts'
import { ManualEnv, peerIds } from '../descriptor/manual-env.ts'

const ids = peerIds(101)
const [self, alice, bob, carol] = ids as [PeerId, PeerId, PeerId, PeerId]
const successors = ids.slice(1, 5)
const members = ids.map((id) =>
  mintDescriptor({ name: '', sequence: 1, addresses: [], attributes: {} }, new ManualEnv(id)),
)
const update = members.pop()!
const hashes = [hashOf(update)]

function setUp() {
  const cell = new Cell()
  for (const member of members) cell.put(member)
  const flood = new Flood(cell, 16)
  const env = new ManualEnv<SelectionMessage, SelectionTimer, SelectionEvent>(self)
  const wait = (): void =>
    env.advance(500, (timer) => timer.type === 'fetched' && flood.onFetchTimeout(timer.hashes, env))
  return { cell, flood, env, wait }
}

test('pushes an update for no more hops than the size of the cell warrants, and only once', () => {
  const { flood, env } = setUp()
  flood.enqueue(update, 12)
  expect(flood.flush(successors, env)).toMatchObject([{ recipients: successors, descriptors: [update], floodHops: 1 }])
  expect(flood.enqueue(update, 12)).toBe(false)
  expect(env.sent).toEqual([])
})

test('gives an update only to the nodes that it was offered to, once each', () => {
  const { flood, env } = setUp()
  flood.enqueue(update, 0)
  expect(flood.flush([alice], env)).toEqual([])
  expect(env.sent).toEqual([{ to: alice, message: { type: 'offer', hashes } }])
  const given = [bob, alice, alice].map((peer) => flood.onFetch(peer, [...hashes, ...hashes]).descriptors)
  expect(given).toEqual([[], [update], []])
})

test('fetches an update from one node at a time, until it has arrived', () => {
  const { cell, flood, env, wait } = setUp()
  for (const peer of [alice, bob, carol]) expect(flood.onOffer(peer, hashes, env)).toEqual([])
  expect(env.takeSent()).toEqual([{ to: alice, message: { type: 'fetch', hashes } }])
  wait()
  expect(env.takeSent()).toEqual([{ to: bob, message: { type: 'fetch', hashes } }])
  cell.put(update)
  wait()
  expect(flood.onOffer(ids[4]!, hashes, env)).toEqual([update])
  expect(env.sent).toEqual([])
})

test('takes up a late offer after all earlier ones have failed', () => {
  const { flood, env, wait } = setUp()
  flood.onOffer(alice, hashes, env)
  wait()
  flood.onOffer(bob, hashes, env)
  expect(env.sent.map(({ to }) => to)).toEqual([alice, bob])
})
