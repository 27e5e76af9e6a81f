import { expect, test } from 'vitest'
import { missingVotersOf } from '../../../node/replica/index.ts'

/** Nodes whose names start with `down` are dead. */
function missing(voters: readonly string[], leader?: string): string[] {
  const configuration = { voters: voters.map((peer) => ({ peer })), learners: [{ peer: 'down-standby' }] }
  const get = (name: string) => ({ name, state: name.startsWith('down') ? 'dead' : 'alive' })
  return missingVotersOf({ configuration, leader } as never, { get } as never)
}

test('only voters are named, and only if the group has no quorum without them', () => {
  expect(missing(['down-server'], 'down-server')).toEqual(['down-server'])
  expect(missing(['up', 'down-b', 'down-a'])).toEqual(['down-a', 'down-b'])
  expect(missing(['up-a', 'up-b', 'down'], 'up-a')).toEqual([])
  expect(missing(['down-server'], 'up-successor')).toEqual([])
})

test('a replica that missed the move of the votes names the voter that is down', () => {
  expect(missing(['up-a', 'up-b', 'down'])).toEqual(['down'])
  expect(missing(['up-a', 'up-b', 'down'], 'down')).toEqual(['down'])
})
