import { expect, test } from 'vitest'
import { nameOf, pathOf, schemeOf, formatLocation, within } from '../../../../xfs/service/transfers/location.ts'

test('appends a name with special characters to any kind of location', () => {
  const name = 'a b?#%.csv'
  expect(within({ volume: 'home', path: '/x/' }, name)).toEqual({ volume: 'home', path: `/x/${name}` })
  for (const url of ['file:///x', 'sftp://host/x/', 'https://host/x?key=1']) {
    const place = within({ url }, name)
    expect(nameOf(place)).toBe(name)
    if (schemeOf(place) !== 'web') expect(pathOf(place)).toBe(`/x/${name}`)
  }
  expect(pathOf(within({ url: 'https://host/x?key=1' }, 'y'))).toBe('https://host/x/y?key=1')
})

test('hides passwords and query strings in messages', () => {
  expect(formatLocation({ url: 'https://me:secret@host/x?key=secret#secret' })).toBe('https://me@host/x')
  expect(formatLocation({ url: 'https://[?secret' })).not.toContain('secret')
})

test('rejects unsupported and malformed URLs', () => {
  for (const url of ['gopher://host/x', 'x', 'file://host/x', 'sftp:///x', 'sftp://host'])
    expect(() => schemeOf({ url }), url).toThrow(expect.objectContaining({ code: 'USAGE' }))
  expect(() => pathOf({ url: 'file:///%00' })).toThrow(expect.objectContaining({ code: 'USAGE' }))
})
