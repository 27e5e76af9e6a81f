import { expect, test } from 'vitest'
import { locationOf } from '../../../xfs/commands/transfers.ts'

test.each([
  ['home:/a.csv', { volume: 'home', path: '/a.csv' }],
  ['file:///data/a.csv', { url: 'file:///data/a.csv' }],
  ['file:/data/a.csv', { url: 'file:/data/a.csv' }],
  ['sftp://ada@host/a', { url: 'sftp://ada@host/a' }],
  ['https:/a', { volume: 'https', path: '/a' }],
])('parses %s as %o', (text, location) => {
  expect(locationOf(text)).toEqual(location)
})

test('cp rejects a plain local path', () => {
  expect(() => locationOf('./a.csv')).toThrow('neither VOLUME:/PATH nor a URL')
})
