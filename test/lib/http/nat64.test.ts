import { Resolver } from 'node:dns/promises'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { afterEach, expect, test, vi, type MockInstance } from 'vitest'
import {
  covers,
  HttpClient,
  isPrivateEndpoint,
  learnNat64Prefixes,
  parseAddressRange,
  privateRanges,
} from '../../../lib/http/index.ts'
import { RoostError } from '../../../overlay/index.ts'

let networksCount = 0

/** Moves this machine to a new network, whose name server has these answers, or none at all. */
function joinNetwork(answers: string[] | undefined, { hasIpv6 = true } = {}): MockInstance {
  const ipv4 = { family: 'IPv4', address: '198.51.100.7', cidr: '198.51.100.7/24' }
  const ipv6 = { family: 'IPv6', address: `fd00::${++networksCount}`, cidr: `fd00::${networksCount}/64` }
  vi.spyOn(os, 'networkInterfaces').mockReturnValue({ eth0: hasIpv6 ? [ipv4, ipv6] : [ipv4] } as never)
  syncBuiltinESMExports()
  vi.stubEnv('ROOST_NAT64', undefined)
  const resolve = vi.spyOn(Resolver.prototype, 'resolve6').mockClear()
  return answers ? resolve.mockResolvedValue(answers) : resolve.mockRejectedValue(new Error('ETIMEOUT'))
}
const isClosed = (address: string): boolean =>
  privateRanges().some((range) => covers(parseAddressRange(range)!, address, undefined))

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
  syncBuiltinESMExports()
})

test.each([
  // The prefix's length, and behind it 192.0.0.170, 192.168.1.2 and the public 192.169.1.2.
  [32, '3fff:1:c000:aa::', '3fff:1:c0a8:102::', '3fff:1:c0a9:102::'],
  [40, '3fff:2:1c0:0:aa::', '3fff:2:1c0:a801:2::', '3fff:2:1c0:a901:2::'],
  [48, '3fff:3:1:c000:0:aa00::', '3fff:3:1:c0a8:1:200::', '3fff:3:1:c0a9:1:200::'],
  [56, '3fff:4:1:1c0:0:aa::', '3fff:4:1:1c0:a8:102::', '3fff:4:1:1c0:a9:102::'],
  [64, '3fff:5:1:1:c0:0:aa00:0', '3fff:5:1:1:c0:a801:200:0', '3fff:5:1:1:c0:a901:200:0'],
  [96, '3fff:6::192.0.0.170', '3fff:6::192.168.1.2', '3fff:6::192.169.1.2'],
])("closes the private addresses behind a site's prefix of %i bits", async (_, answer, inside, outside) => {
  const resolve = joinNetwork([answer])
  expect(isClosed(inside)).toBe(false)
  await Promise.all([learnNat64Prefixes(), learnNat64Prefixes()])
  expect([isClosed(inside), isClosed(outside)]).toEqual([true, false])
  expect(resolve.mock.calls).toEqual([['ipv4only.arpa']])
})

test('closes the LAN too, whatever the reserved byte is, and still does while the name server is silent', async () => {
  for (const answers of [['3fff:7::192.0.0.171', '3fff:8:1:1:c0:0:aa00:0'], undefined]) {
    joinNetwork(answers)
    await learnNat64Prefixes()
    const addresses = ['3fff:7::198.51.100.9', '64:ff9b::198.51.100.9', '3fff:8:1:1:70a:102:300:0']
    expect(addresses.filter((address) => !isClosed(address))).toEqual([])
  }
})

test.each([false, true])('asks nothing on a machine without IPv6, or if told not to (%s)', async (isOff) => {
  const resolve = joinNetwork([], { hasIpv6: isOff })
  if (isOff) vi.stubEnv('ROOST_NAT64', 'off')
  await learnNat64Prefixes()
  expect(resolve).not.toHaveBeenCalled()
})

test('a restricted web client learns the prefix before it judges an address', async () => {
  joinNetwork(['3fff:9::192.0.0.170'])
  const client = new HttpClient({
    silenceMs: 1_000,
    localAccess: 'deny',
    // Refusing everything keeps the test from connecting.
    isLocal: () => true,
    denied: () => new RoostError('DENIED', `closed: ${isPrivateEndpoint({ remoteAddress: '3fff:9::10.1.2.3' })}`),
  })
  await expect(client.request('http://[::1]/', { method: 'GET' })).rejects.toThrow('closed: true')
  await client.close()
})
