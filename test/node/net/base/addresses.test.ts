import { expect, test } from 'vitest'
import { outwardAddresses } from '../../../../node/net/base/addresses.ts'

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
