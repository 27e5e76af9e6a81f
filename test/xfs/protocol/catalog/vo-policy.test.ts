import { expect, test } from 'vitest'
import { RoostError, type PolicyRequest } from '../../../../overlay/index.ts'
import { CatalogFixture, OTHER, OWNER, STORE } from './catalog-fixture.ts'

function watched(): { kept: CatalogFixture; asked: PolicyRequest[] } {
  const asked: PolicyRequest[] = []
  return { kept: new CatalogFixture({ quotaBytes: 100, authorize: (request) => void asked.push(request) }), asked }
}

test('checks the policy against the new settings when a volume is created or changed', () => {
  const { kept: fixture, asked } = watched()
  fixture.execute({ type: 'set-policy', copiesCount: 3 })
  fixture.execute({ type: 'set-policy', quotaBytes: 0 })
  const same = { name: 'home', owner: { member: OWNER }, quorum: 1, encrypted: false }
  expect(asked.map(({ action, resource }) => [action, resource.attributes])).toEqual([
    ['fs.make', { ...same, copies: 2, quotaBytes: 100 }],
    ['fs.configure', { ...same, copies: 3, quotaBytes: 100 }],
    ['fs.configure', { ...same, copies: 3 }],
  ])
})

test('checks every action in a batch, and does not check maintenance commands', () => {
  const { kept: fixture, asked } = watched()
  asked.length = 0
  const place = { path: '/a' }
  const changes = [
    { type: 'make-directory', place, mode: 0o755 },
    { type: 'remove', place, isDirectory: true },
  ] as const
  fixture.execute({ type: 'batch', changes })
  fixture.execute({ type: 'tidy' })
  fixture.query({ type: 'permit', right: 'write', by: STORE })
  expect(asked.map(({ action }) => action)).toEqual(['fs.write', 'fs.remove'])
})

test('hides names from a member without read access, without affecting other members', () => {
  const authorize = ({ member }: PolicyRequest): void => {
    if (member === OTHER) throw new RoostError('DENIED', 'forbidden')
  }
  const fixture = new CatalogFixture({ authorize })
  fixture.write('/a', 1)
  const place = { path: '/a' }
  for (const query of [
    { type: 'open', place },
    { type: 'list', place: { path: '/' }, after: '' },
  ] as const) {
    expect(() => fixture.query({ ...query, by: OTHER })).toThrow('forbidden')
    expect(() => fixture.query(query)).not.toThrow()
  }
})
