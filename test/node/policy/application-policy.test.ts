import { expect, test } from 'vitest'
import { ApplicationPolicy } from '../../../node/policy/application-policy.ts'
import { PolicyDecisions } from '../../../node/policy/policy-decisions.ts'
import { ADA, BOB, EVE, policyFixture } from './fixture.ts'

const fixture = policyFixture()
await fixture.grid.set('forbid (principal in Group::"students", action, resource is Application);')
const parts = { ...fixture, own: {}, nodes: new Map(), network: { self: 'self', serve: () => {} } }
const policy = new ApplicationPolicy('self', fixture.grid, new PolicyDecisions(parts as never))
const records = [BOB, EVE, undefined].map((member) => ({ name: 'web', publisher: 'other', member }))
const directoryOf = (owner: string) =>
  policy.guard({ publish: async () => 'published', resolve: async () => records } as never, {
    via: 'job',
    job: { id: 'job', unit: 'unit', owner },
  })

test('a job publishes with the rights of its owner', async () => {
  const publication = { name: 'web', endpoints: [] }
  await expect(directoryOf(BOB).publish(publication)).rejects.toMatchObject({ code: 'DENIED' })
  expect(await directoryOf(EVE).publish(publication)).toBe('published')
})

test("a reader hides a forbidden member's record", async () => {
  expect(await directoryOf(ADA).resolve('web')).toEqual(records.slice(1))
})

test('a guest does not connect with the rights of the machine', async () => {
  policy.requireForward('web')
  expect(() => policy.requireForward('web', BOB)).toThrow('app.connect')
  await expect(policy.requireGuestConnect(BOB, 'web', 'other')).rejects.toThrow('app.connect')
  await expect(policy.requireGuestConnect(EVE, 'web', 'other')).resolves.toBeUndefined()
})
