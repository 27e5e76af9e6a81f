import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { guardPrefix } from '../../../aem/execution/isolation/index.ts'
import { whyNoNamespaces } from '../../support/namespaces.ts'

const veth = (name: string): string => `link add ${name} up type veth peer name p${name}; link set p${name} up`
const bridge = (name: string, port: string): string =>
  `link add ${name} up type bridge; ${veth(port)}; link set ${port} master ${name}`

/** Each device, the ip(8) commands that create it, and whether it leads to other machines. */
const DEVICES = [
  ['docker0', bridge('docker0', 'veth1'), false],
  ['cali1', veth('cali1'), false],
  ['tap0', 'tuntap add tap0 mode tap', false],
  ['eth0', veth('eth0'), true],
  ['br0', bridge('br0', 'eth1'), true],
  ['tun0', 'tuntap add tun0 mode tun', true],
  ['virbr0', `${bridge('virbr0', 'vnet0')}; link set virbr0 alias roost-shared`, true],
  ['odd0', `${veth('odd0')}; route add default dev odd0`, true],
] as const

/** Prints whether a TCP and a UDP socket get a route to each address. */
const PROBE = `import errno, socket, sys
for address in sys.argv[1:]:
    family = socket.AF_INET6 if ':' in address else socket.AF_INET
    kinds = [kind | socket.SOCK_NONBLOCK for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM)]
    results = [socket.socket(family, kind).connect_ex((address, 9)) in (0, errno.EINPROGRESS) for kind in kinds]
    print(address, *{str(result).lower() for result in results})`

const ASK_DAEMON = `const { isLocalEndpoint } = await import(process.argv[1])
for (const address of process.argv.slice(2)) console.log(address, String(!isLocalEndpoint({ remoteAddress: address })))`

const RELAY = { member: 'ana', node: 'node', peers: [], ports: [] }
const LOCAL_ADDRESS = join(import.meta.dirname, '../../../lib/http/local-address.ts')

test.skipIf(whyNoNamespaces()).each([
  ['a job', () => [...guardPrefix('unit', RELAY), 'unshare', '--net', '/usr/bin/python3', '-c', PROBE]],
  ['a transfer for a job', () => [process.execPath, '--input-type=module', '-e', ASK_DAEMON, LOCAL_ADDRESS]],
])("%s reaches other machines, but not this one's containers and virtual machines", async (_, command) => {
  const setup = DEVICES.flatMap(([name, create], at) => [
    ...create.split('; '),
    `link set ${name} up`,
    `address add 10.77.${at}.1/24 dev ${name}`,
    `address add 2001:db8:${at}::1/64 dev ${name} nodad`,
  ])
  const cases = DEVICES.flatMap(([, , isOpen], at) =>
    [`10.77.${at}.2`, `::ffff:10.77.${at}.2`, `2001:db8:${at}::2`].map((address) => ({ address, isOpen })),
  )
  // The namespace has no way out: both ends of each device are in it.
  const host = ['--net', 'sh', '-c', 'echo "$0" | ip -batch - && exec "$@"', ['link set lo up', ...setup].join('\n')]
  const { stdout } = await promisify(execFile)('unshare', [...host, ...command(), ...cases.map((one) => one.address)])
  expect(stdout.trim().split('\n')).toEqual(cases.map(({ address, isOpen }) => `${address} ${isOpen}`))
})
