import { EventEmitter } from 'node:events'
import { expect, test } from 'vitest'
import { GuestShares } from '../../../node/api/guest-shares.ts'
import type { PeerId } from '../../../overlay/index.ts'

/** Opens connections for a member until one is refused. */
function fill(shares: GuestShares, member: string): EventEmitter[] {
  const taken: EventEmitter[] = []
  expect(() => {
    for (let connection = new EventEmitter(); taken.length < 2_000; connection = new EventEmitter()) {
      shares.take(member as PeerId, connection)
      taken.push(connection)
    }
  }).toThrow(expect.objectContaining({ code: 'BUSY', message: expect.stringContaining('limit of 1024') }))
  return taken
}

test('members who take all that they can leave room for others, and get back what they close', () => {
  const shares = new GuestShares()
  const taken = ['ada', 'bea', 'cy'].map((member) => fill(shares, member))
  expect(taken.map(({ length }) => length)).toEqual([512, 256, 128])
  for (const connection of taken.flat()) connection.emit('close')
  expect(fill(shares, 'cy')).toHaveLength(512)
})

test('a connection that is kept alive counts once', () => {
  const [shares, connection] = [new GuestShares(2), new EventEmitter()]
  shares.take('ada' as PeerId, connection)
  expect(() => shares.take('ada' as PeerId, connection)).not.toThrow()
})
