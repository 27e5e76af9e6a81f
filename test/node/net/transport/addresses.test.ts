import { expect, test } from 'vitest'
import { parsePeerAddress } from '../../../../node/config/index.ts'
import { describeAddress, endpointOf } from '../../../../node/net/base/index.ts'
import { endpointsOf } from '../../../../node/net/direct/endpoints.ts'
import { holePunchWire } from '../../../../node/net/hole-punch.ts'
import { proxyConnector } from '../../../../node/net/transport/proxy.ts'

test.each([
  ['Lab-2', 'lab-2:7667'],
  ['192.0.2.7:1', '192.0.2.7:1'],
  ['2001:db8::7', '[2001:db8::7]:7667'],
  ['[2001:db8::7]', '[2001:db8::7]:7667'],
  ['/ip4/192.0.2.7/tcp/9', '192.0.2.7:9'],
  ['https://example.org', 'wss://example.org/'],
  ['wss://example.org:8443/a/b/', 'wss://example.org:8443/a/b/'],
  ['ws://[2001:db8::7]/roost', 'ws://[2001:db8::7]/roost'],
])('reads %s as %s', (typed, shown) => {
  expect(describeAddress(parsePeerAddress(typed, 7667)!)).toBe(shown)
})

test.each([
  '',
  'a b',
  'a:0',
  'a:70000',
  '0.0.0.0',
  '1.2.3',
  'ftp://a',
  'wss://u:p@a',
  'wss://a/?b',
  `ws://a/${'b'.repeat(128)}`,
  '/unix/a',
])('rejects %j', (typed) => {
  expect(parsePeerAddress(typed, 7667)).toBeUndefined()
})

test.each(['/unix/a', '/dns/a b/tcp/1', '/dns/a/tcp/1/ws/http-path/%0D%0A', '/dns/a/tcp/1/p2p/b/p2p-circuit'])(
  'opens no socket for %s',
  (address) => {
    expect(endpointOf(address)).toBeUndefined()
  },
)

test.each([
  ['', 'example.org', false],
  ['*', 'example.org', true],
  ['a, .Example.org', 'grid.example.org', true],
  ['*.example.org', 'grid.example.org', true],
  ['ample.org', 'example.org', false],
  ['example.org:443', 'example.org', true],
  ['example.org:80', 'example.org', false],
  ['192.0.2.0/24', '192.0.2.7', true],
  ['192.0.2.0/30,192.0.2.0/99,192.0.2.0/,2.7', '192.0.2.7', false],
  ['[2001:db8::7]:443', '2001:db8::7', true],
  ['2001:db8::/32', '2001:db8::7', true],
])('NO_PROXY=%s exempts %s: %s', (exemptions, host, isExempt) => {
  expect(proxyConnector({ host, port: 443 }, { url: 'proxy', exemptions }, AbortSignal.abort()) === undefined).toBe(
    isExempt,
  )
})

test.each(['127.0.0.1', '0.0.0.0', '::1', '::ffff:127.0.0.1', '0:0:0:0:0:0:0:1', 'fe80::1', 'localhost'])(
  'a hole punch cannot name %s',
  (host) => {
    expect(() => holePunchWire.parseRequest({ host, port: 1 })).toThrow('another machine')
  },
)

test('direct connections use a forwarded peer port', () => {
  const addresses = [
    '/dns/web/tcp/443/tls/ws/p2p/a',
    '/dns/relay/tcp/1/p2p/b/p2p-circuit/p2p/a',
    '/dns/nat/tcp/17667/p2p/a',
  ]
  expect(endpointsOf(addresses)).toEqual([{ host: 'nat', port: 17_667 }])
})
