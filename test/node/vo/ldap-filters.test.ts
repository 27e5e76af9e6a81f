import { expect, test } from 'vitest'
import { equalityFilter, nameFilter } from '../../../node/cli/commands/ldap/filters.ts'

test('a login cannot change its filter', () => {
  expect(equalityFilter('uid', '*)(cn=\\')).toBe(String.raw`(uid=\2a\29\28cn=\5c)`)
})

test.each([
  ['uid=ann,ou=people', '(uid=ann)'],
  [String.raw`CN=Doe\, J (*),OU=Staff`, String.raw`(CN=Doe, J \28\2a\29)`],
  [String.raw`cn=Ren\C3\A9\\+sn=x,dc=org`, String.raw`(cn=Ren\C3\A9\5c)`],
  ['cn=#04024869,dc=org', undefined],
])('searches for %s by its first value', (dn, filter) => {
  expect(nameFilter(dn)).toBe(filter)
})
