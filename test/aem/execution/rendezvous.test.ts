import { expect, test } from 'vitest'
import { unitRendezvous } from '../../../aem/execution/rendezvous.ts'
import type { UnitOrder } from '../../../aem/protocol/index.ts'

/** Returns a unit's variables, in a job whose nodes are named by their addresses. */
function variablesOf(fields: object, user = {}): Record<string, string> {
  const order = { jobId: 'j', attempt: 1, index: 1, peers: ['a', 'b'], run: 'torchrun x', ...fields }
  return unitRendezvous(order as unknown as UnitOrder, (node) => node, user)
}

test('units meet at the first, on a port that differs between jobs and attempts', () => {
  const { MASTER_PORT } = variablesOf({ index: 0 })
  expect(variablesOf({})).toMatchObject({ MASTER_ADDR: 'a', MASTER_PORT, PET_NODE_RANK: '1', PET_LOCAL_ADDR: 'b' })
  for (const other of [{ jobId: 'k' }, { attempt: 2 }]) expect(variablesOf(other)).not.toMatchObject({ MASTER_PORT })
})

test('units on one machine meet on loopback', () => {
  expect(variablesOf({ peers: ['a', 'a'] })).toMatchObject({ MASTER_ADDR: '127.0.0.1', GLOO_SOCKET_IFNAME: 'lo' })
})

test("torchrun follows the user's variables", () => {
  expect(variablesOf({}, { MASTER_ADDR: 'head', MASTER_PORT: '7', PET_NODE_RANK: '5' })).toEqual({
    PET_LOCAL_ADDR: 'b',
    PET_MASTER_ADDR: 'head',
    PET_MASTER_PORT: '7',
    PET_NNODES: '2',
  })
})

test.each([
  [{ peers: ['a'], index: 0 }, {}],
  [{ tasks: {} }, {}],
  [{ run: 'torchrun --standalone x' }, {}],
  [{ run: ['torchrun', '--nnodes', '1', 'x'] }, {}],
  [{}, { PET_NNODES: '1' }],
])('torchrun works alone with %j and %j', (fields, user) => {
  expect(variablesOf(fields, user)).not.toHaveProperty('PET_NODE_RANK')
})
