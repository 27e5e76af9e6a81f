import { expect, test } from 'vitest'
import { AddressChooser } from '../../../../node/net/base/index.ts'

const tcp = (host: string): string => `/ip${host.includes(':') ? 6 : 4}/${host}/tcp/1`
const webSocket = (host: string): string => `${tcp(host)}/ws`
const eight = (hostAt: (index: number) => string): string[] => Array.from({ length: 8 }, (_, index) => hostAt(index))

const BRIDGES = eight((index) => `172.${17 + index}.0.1`)
const LINKS = eight((index) => `10.${index}.0.2`)

test.each(['192.168.77.2', '10.8.0.1', '203.0.113.1'])('%s precedes bridges, with each transport', (host) => {
  const hosts = [...BRIDGES, host]
  const chosen = new AddressChooser().choose([...hosts.map(tcp), ...hosts.map(webSocket)])
  expect(chosen).toHaveLength(8)
  expect(chosen.slice(0, 2)).toEqual([tcp(host), webSocket(host)])
})

test('keeps one address of each kind', () => {
  const others = [webSocket('10.0.0.2'), tcp('203.0.113.7'), tcp('fd00::2'), `${tcp('10.9.0.1')}/p2p-circuit`]
  expect(new AddressChooser().choose([...LINKS.map(tcp), ...others])).toEqual([
    ...LINKS.slice(0, 4).map(tcp),
    ...others,
  ])
})

test('many IPv6 addresses do not displace a second IPv4 one', () => {
  const hosts = [...eight((index) => `2001:db8::a${index}`), '192.168.1.5', '100.64.0.5']
  expect(new AddressChooser().choose(hosts.map(tcp)).slice(-2)).toEqual(hosts.slice(-2).map(tcp))
})

test("prefers an address in a peer's network, even if it looks like a bridge's", () => {
  const chooser = new AddressChooser()
  const addresses = [...LINKS, '172.30.0.1'].map(tcp)
  expect(chooser.choose(addresses)).toEqual(LINKS.map(tcp))
  expect(['172.30.0.9', '172.30.0.10'].map((host) => chooser.noteConnection(tcp(host)))).toEqual([true, false])
  expect(chooser.choose(addresses)).toEqual([...LINKS.slice(0, 7), '172.30.0.1'].map(tcp))
})

test('pinned addresses keep their place', () => {
  const pinned = BRIDGES.map(tcp)
  expect(new AddressChooser().choose([...pinned, webSocket('203.0.113.7')], pinned)).toEqual(pinned)
})

test('an address that is too long for a descriptor takes no place', () => {
  const long = `/dns4/${'a'.repeat(1_000)}/tcp/1`
  expect(new AddressChooser().choose([long, ...LINKS.map(tcp)])).toEqual(LINKS.map(tcp))
})
