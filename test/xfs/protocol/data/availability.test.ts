import { expect, test } from 'vitest'
import { attributesToDescribe } from '../../../../overlay/discovery/offers.ts'
import { advertiseLeaderless } from '../../../../xfs/protocol/data/availability.ts'

function advertised(leader: string | undefined, dead: string[]) {
  const nodes = { get: (id: string) => ({ state: dead.includes(id) ? 'dead' : 'alive' }) }
  const voters = ['a', 'b', 'c'].map((peer) => ({ peer }))
  return advertiseLeaderless({ nodes } as any, [{ name: 'data', leader, configuration: { voters } } as any])
}

test.each([
  ['has no leader', undefined, []],
  ['has a dead leader', 'b', ['b']],
  ['has a leader that has lost its quorum', 'a', ['b', 'c']],
])('a catalog that %s is advertised', (_, leader, dead) => {
  expect(advertised(leader, dead)).toEqual({ LeaderlessVolumes: 'data' })
})

test('a catalog that has lost one of three replicas is not advertised', () => {
  expect(advertised('a', ['c'])).toEqual({})
})

test('searches find the advertisement without waiting for a new descriptor', () => {
  expect(attributesToDescribe(advertised(undefined, []))).toEqual({})
})
