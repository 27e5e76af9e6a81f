import { expect, test } from 'vitest'
import {
  DETOUR_FORWARDERS_COUNT_MAX,
  DetourChoice,
  MEMBER_RETRY_MS,
  UNLISTED_RETRY_MS,
} from '../../../../node/net/nat/detour-choice.ts'
import { seededRng, type NodeState } from '../../../../overlay/index.ts'

function start(states: Record<string, NodeState>, inbound: readonly string[], dialed: readonly string[] = []) {
  const runtime = { nowMs: 0, rng: seededRng(1) }
  const choice = new DetourChoice(runtime)
  const members = Object.entries(states).map(([id, state]) => ({ id, state }))
  const neighbours = [...inbound, ...dialed].map((peer) => ({ peer, isDialed: dialed.includes(peer) }))
  return { runtime, choice, choose: (target = 'far') => choice.choose(target, members, neighbours) }
}

test.each([
  ['alive', ['hub']],
  ['suspect', ['hub']],
  ['dead', []],
  ['left', []],
] as const)('for a member that is %s, asks %j', (state, forwarders) => {
  expect(start({ far: state, hub: 'alive' }, ['far', 'hub']).choose()).toEqual(forwarders)
})

test('asks each live member or dialed node once, and no client', () => {
  const states = { far: 'alive', hub: 'alive', sleepy: 'suspect' } as const
  const { choose } = start(states, ['hub', 'hub', 'client'], ['sleepy', 'remote'])
  expect(choose().sort()).toEqual(['hub', 'remote'])
})

test.each([
  ['far', MEMBER_RETRY_MS],
  ['unlisted', UNLISTED_RETRY_MS],
])('pauses after a failure to reach %s', (target, pauseMs) => {
  const { runtime, choice, choose } = start({ far: 'alive', hub: 'alive' }, ['hub'])
  choice.noteFailure(target)
  runtime.nowMs = pauseMs - 1
  expect(choose(target)).toEqual([])
  expect(choose('other')).toEqual(['hub'])
  runtime.nowMs = pauseMs
  expect(choose(target)).toEqual(['hub'])
})

test('tries a few nodes at a time and all in the end, first the one that worked last', () => {
  const hubs = [...'abcdefgh']
  const { choice, choose } = start({ far: 'alive' }, [], hubs)
  const attempts = Array.from({ length: 40 }, () => choose())
  expect(new Set(attempts.map(({ length }) => length))).toEqual(new Set([DETOUR_FORWARDERS_COUNT_MAX]))
  expect(new Set(attempts.flat())).toEqual(new Set(hubs))
  choice.noteSuccess('f')
  expect(new Set(attempts.map(() => choose()[0]))).toEqual(new Set(['f']))
})
