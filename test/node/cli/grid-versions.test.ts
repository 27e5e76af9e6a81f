import { expect, test } from 'vitest'
import { checkVersions, versionText } from '../../../node/cli/commands/grid-versions.ts'

type Attributes = Parameters<typeof versionText>[0]['attributes']

const CURRENT = { RoostVersion: '0.5.0' }

test.each<[Attributes, string]>([
  [CURRENT, '0.5.0'],
  [{ Cores: 2 }, 'unknown'],
])('a node that advertises %j runs %s', (attributes, version) => {
  expect(versionText({ name: 'n1', attributes })).toBe(version)
})

test('a mixed grid gets a warning that names a few machines of each version', () => {
  const current = [10, 9, 8, 7, 6, 5].map((index) => ({ name: `n${index}`, attributes: CURRENT }))
  const nodes = [
    ...current,
    { name: 'a', attributes: { Cores: 2 } },
    { name: 'b', attributes: { RoostVersion: '0.5.1' } },
  ]
  expect(checkVersions(nodes)).toMatchObject([
    { state: 'warning', detail: '0.5.0 on n5, n6, n7, n8, n9 and 1 more; 0.5.1 on b; unknown on a' },
  ])
})

test('revoked and undescribed machines do not make a grid mixed', () => {
  const revoked = { name: 'n2', attributes: { RoostVersion: '0.5.1' }, isRevoked: true }
  expect(checkVersions([{ name: 'n1', attributes: CURRENT }, revoked, { name: 'n3', attributes: {} }])).toEqual([])
})
