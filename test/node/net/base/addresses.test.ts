import { expect, test } from 'vitest'
import { isPrivate, outwardAddresses } from '../../../../node/net/base/addresses.ts'

const LOOPBACKS = ['/ip4/127.0.0.1/tcp/7667/p2p/a', '/ip6/::1/tcp/7667/p2p/a']
const OUTWARD = ['/ip4/10.77.0.1/tcp/7667/p2p/a', '/ip6/::12/tcp/7667/p2p/a']

test('drops loopback addresses if there are others', () => {
  expect(outwardAddresses([...LOOPBACKS, ...OUTWARD])).toEqual(OUTWARD)
})

test('keeps loopback addresses if there are no others', () => {
  expect(outwardAddresses(LOOPBACKS)).toEqual(LOOPBACKS)
})

test('drops link-local addresses', () => {
  expect(outwardAddresses(['/ip6/fe80::1/tcp/7667/p2p/a', ...OUTWARD])).toEqual(OUTWARD)
})

test.each([
  ['10.0.0.0 10.255.255.255 127.0.0.1', '9.255.255.255 11.0.0.0 110.0.0.1 10.0.0.1.example.org'],
  ['172.16.0.0 172.31.255.255 192.168.0.1 169.254.0.1', '172.15.255.255 172.32.0.0 192.169.0.1 169.253.0.1'],
  ['100.64.0.0 100.99.0.1 100.127.255.255', '100.63.255.255 100.128.0.0'],
  ['fc00::1 fdff::1 fe80::1 febf::1 ::1 ::ffff:10.0.0.1', 'fbff::1 fec0::1 fd::1 ::12 2001:db8::1 ::ffff:11.0.0.1'],
])('%s are private, and %s are not', (inside, outside) => {
  expect(`${inside} ${outside}`.split(' ').filter(isPrivate)).toEqual(inside.split(' '))
})
