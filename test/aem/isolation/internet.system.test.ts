import { execFile, execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { Relay } from '../../../aem/execution/isolation/index.ts'
import { Machine, until } from '../../support/machine.ts'
import { addressOf, TestInternet, whyNoNamespaces, type TestHost } from '../../support/namespaces.ts'

// Three namespaces share a LAN. The router answers at all the other addresses itself, and has no way out.

const PYTHON = '/usr/bin/python3'
const PUBLIC = ['198.51.100.7', '::ffff:198.51.100.7', '2001:db8:7::7', '64:ff9b::198.51.100.7']
/** Behind the default route, on the LAN, and on a VPN that routes public addresses. */
const PRIVATE = [
  ...['10.1.2.3', '::ffff:10.1.2.3', '100.64.0.9', 'fd00::9', '64:ff9b::10.1.2.3', '2002:a01:203::1'],
  ...['192.0.2.2', '::ffff:192.0.2.2', '2001:db8::2'],
  ...['198.51.100.200', '2001:db8:9::9'],
]

const SERVER = `const addresses = process.argv.slice(1)
for (const port of [8000, 8001]) require('http').createServer((_, reply) => reply.end('served')).listen(port)
for (const address of addresses) {
  const socket = require('dgram').createSocket(address.includes(':') ? 'udp6' : 'udp4')
  socket.on('message', (_, from) => socket.send('served', from.port, from.address)).bind(8000, address)
}
setImmediate(() => console.log('ready'))`

/** Prints the protocols over which each `ADDRESS PORT` answers. */
const CLIENT = `import socket, sys
def answers(kind, address, port):
    with socket.socket(socket.AF_INET6 if ':' in address else socket.AF_INET, kind) as one:
        one.settimeout(20)
        try: one.connect((address, int(port))); one.send(b'GET / HTTP/1.0\\r\\n\\r\\n'); return len(one.recv(9)) > 0
        except OSError: return False
for target in sys.argv[1:]:
    print(target, *[name for name, kind in [('tcp', 1), ('udp', 2)] if answers(kind, *target.split())])`

/** Listens on a port, waits for the other unit to answer on it, and then tries that unit's machine. */
const UNIT = `import os, socket, time
server = socket.create_server(('', 7100))
other = next(line.split()[2] for line in open(os.environ['ROOST_PEERS']) if line.split()[0] != os.environ['ROOST_INDEX'])
while socket.socket().connect_ex((other, 7100)): time.sleep(0.2)
server.accept()
print(other, os.environ['NCCL_SOCKET_IFNAME'], 'closed' if socket.socket().connect_ex((other, 8000)) else 'open')`

const SOURCE = join(import.meta.dirname, '../../..')
const GUARDED = `const { guardPrefix } = await import('${SOURCE}/aem/execution/isolation/guard.ts')
const [program, ...words] = [...guardPrefix('unit', JSON.parse(process.argv[1])), ...process.argv.slice(2)]
process.execve(program, [program, ...words], process.env)`
const TRANSFER = `const { closedEndpoints } = await import('${SOURCE}/lib/http/local-address.ts')
const isClosed = closedEndpoints(JSON.parse(process.argv[1]))
for (const target of process.argv.slice(2)) {
  const [remoteAddress, port] = target.split(' ')
  if (!isClosed({ remoteAddress, remotePort: Number(port) })) console.log(target)
}`

describe.skipIf(whyNoNamespaces())('with the network setting `internet`', { timeout: 400_000 }, () => {
  let internet: TestInternet
  let router: TestHost, lender: TestHost, submitter: TestHost
  const servers: ChildProcess[] = []
  const machines: Machine[] = []

  const on = ({ through: [program, ...words] }: TestHost, ...command: string[]) =>
    [program!, [...words, ...command]] as const
  const ip = (host: TestHost, lines: string[]): unknown =>
    execFileSync(...on(host, 'ip', '-batch', '-'), { input: lines.join('\n') })
  const onPort = (addresses: string[]): string[] => addresses.map((address) => `${address} 8000`)

  async function linesOf(script: string, ...words: string[]): Promise<string[]> {
    const { stdout } = await promisify(execFile)(
      ...on(lender, process.execPath, '--input-type=module', '-e', script, ...words),
    )
    return stdout.trim().split('\n')
  }

  /** Returns the targets that answer a job, with their protocols. */
  async function reachedWith(relay: Partial<Relay>, targets: string[]): Promise<string[]> {
    const settings = JSON.stringify({ member: 'ana', node: 'node', peers: [], ports: [], ...relay })
    const lines = await linesOf(GUARDED, settings, 'unshare', '--net', PYTHON, '-c', CLIENT, ...targets)
    return lines.filter((line) => line.endsWith('p'))
  }

  beforeAll(async () => {
    internet = new TestInternet()
    ;[router, lender, submitter] = [internet.publicHost(), internet.publicHost(), internet.publicHost()]
    expect(addressOf(router)).toBe('192.0.2.2')
    const served = [...PUBLIC, ...PRIVATE].filter((address) => !address.startsWith('::ffff'))
    ip(router, [
      ...served
        .filter((address) => !/^192|^2001:db8::/.test(address))
        .map((address) => `address add ${address} dev lo`),
      `link add vpn0 up type veth peer name vpn0 netns ${lender.through.at(-1)}`,
      'address add 172.31.0.1/24 dev vpn0',
      'address add fd31::1/64 dev vpn0 nodad',
    ])
    ip(lender, [
      'link set vpn0 up',
      'address add 172.31.0.2/24 dev vpn0',
      'address add fd31::2/64 dev vpn0 nodad',
      'route add default via 192.0.2.2',
      'route add ::/0 via 2001:db8::2',
      'route add 198.51.100.128/25 via 172.31.0.1',
      'route add 2001:db8:9::/48 via fd31::1',
    ])
    for (const host of [router, lender, submitter]) {
      const server = spawn(...on(host, process.execPath, '-e', SERVER, ...(host === router ? served : ['127.0.0.1'])))
      servers.push(server)
      await once(server.stdout, 'data')
    }
  }, 120_000)

  afterAll(async () => {
    for (const server of servers) server.kill('SIGKILL')
    await Promise.all(machines.map((machine) => machine.end()))
    internet.end()
  })

  const all = onPort([...PUBLIC, ...PRIVATE])
  const overBoth = (targets: string[]): string[] => targets.map((target) => `${target} tcp udp`)

  test('a job and its transfers reach only public addresses, although `private` reaches all', async () => {
    expect(await reachedWith({}, all)).toEqual(overBoth(all))
    expect(await reachedWith({ scope: 'internet' }, all)).toEqual(overBoth(onPort(PUBLIC)))
    expect(await linesOf(TRANSFER, '[]', ...all)).toEqual(onPort(PUBLIC))
  })

  test('transfers stay off the VPN without iproute2', async () => {
    const hide = ['unshare', '-m', 'sh', '-c', 'mount --bind /bin/false "$(command -v ip)" && exec "$@"', 'sh']
    const command = [process.execPath, '--input-type=module', '-e', TRANSFER, '[]', ...all]
    const { stdout } = await promisify(execFile)(...on(lender, ...hide, ...command))
    expect(stdout.trim().split('\n')).toEqual(onPort(PUBLIC))
  })

  test("the allow-list opens its addresses and ports, but never the machine's own services", async () => {
    const allowed = ['10.1.2.3:8000', '[fd00::/8]:8000', '192.0.2.0/24']
    const open = onPort(['10.1.2.3', '::ffff:10.1.2.3', 'fd00::9', '192.0.2.2'])
    const targets = [...open, '10.1.2.3 8001', ...onPort(['100.64.0.9', addressOf(lender), '127.0.0.1'])]
    expect(await reachedWith({ scope: 'internet', allowed }, targets)).toEqual(overBoth(open))
    expect(await linesOf(TRANSFER, JSON.stringify(allowed), ...targets)).toEqual(open)
  })

  test('a datagram to a closed port is refused, even after a connection to an open one of that machine', async () => {
    const script = `import socket
socket.create_connection(('10.1.2.3', 8000))
own = socket.socket(type=socket.SOCK_DGRAM); own.bind(('', 8001))
try: own.sendto(b'x', ('10.1.2.3', 8001)); print('sent')
except OSError as error: print(error.strerror)`
    const relay = { member: 'ana', node: 'node', peers: [], ports: [], scope: 'internet', allowed: ['10.1.2.3:8000'] }
    const lines = await linesOf(GUARDED, JSON.stringify(relay), 'unshare', '--net', PYTHON, '-c', script)
    expect(lines).toEqual(['Network is unreachable'])
  })

  test('a job is told once about each refused address, up to a limit, but may look up its own address', async () => {
    const script = `import socket
own = socket.socket(type=socket.SOCK_DGRAM); own.connect(('10.255.255.255', 1)); print(own.getsockname()[0], flush=True)
own.connect(('10.1.2.3', 123)); own.send(b'x')
try: own.recv(1)
except ConnectionRefusedError: pass
socket.socket(socket.AF_INET6).connect_ex(('fd00::9', 8000))
for port in [80, 80, *range(1, 100)]: socket.socket().connect_ex(('10.1.2.3', port))`
    const relay = { member: 'ana', node: 'node', machine: 'bob-pc', peers: [], ports: [], scope: 'internet' }
    const words = [JSON.stringify(relay), 'unshare', '--net', PYTHON, '-c', script]
    const { stdout, stderr } = await promisify(execFile)(
      ...on(lender, process.execPath, '--input-type=module', '-e', GUARDED, ...words),
    )
    expect(stdout).toBe(`${addressOf(lender)}\n`)
    const refused = ['10.1.2.3:123', '[fd00::9]:8000', ...[80, 1, 2, 3, 4, 5, 6, 7].map((port) => `10.1.2.3:${port}`)]
    expect(stderr.trim().split('\n')).toEqual([
      ...refused.map(
        (one) =>
          `roost: bob-pc refused this job a connection to ${one}; its owner can open it with \`roost node share ${one}\``,
      ),
      'roost: further refused addresses are not listed',
    ])
  })

  test('`none` leaves only what is shared', async () => {
    const relay = {
      scope: 'none',
      ports: [8000],
      allowed: ['10.1.2.3'],
      proxies: [{ address: 'fd00::9', port: 8000 }],
    } as const
    const reached = await reachedWith(relay, [...all, '127.0.0.1 8000', '127.0.0.1 8001'])
    expect(reached).toEqual(overBoth(onPort(['10.1.2.3', '::ffff:10.1.2.3', 'fd00::9', '127.0.0.1'])))
  })

  test('a machine that joins with default settings keeps transfers off the LAN, and runs a gang once its firewall allows that', async () => {
    const start = (name: string, host: TestHost): Machine =>
      new Machine({ ROOST_NAME: name, ROOST_LISTEN: addressOf(host), ROOST_PORT: '7400' }, host.through)
    const [alice, bob] = [start('alice-pc', submitter), start('bob-pc', lender)]
    machines.push(alice, bob)
    await alice.up()
    const joined = await bob.run('join', (await alice.json('invite')).ticket)
    try {
      expect(joined.stderr).toContain('but not your LAN, your VPN')
      expect((await bob.run('node', 'share', `${addressOf(lender)}:8000`)).stderr).toContain('belongs to this machine')
      const submit = async (job: object): Promise<string> => {
        writeFileSync(join(alice.home, 'job.yaml'), JSON.stringify(job))
        return (await alice.json('submit', 'job.yaml')).id
      }
      const jobOf = (id: string): Promise<any> => alice.ask(`/aem/jobs/${id}`)
      const endOf = async (id: string): Promise<any> => {
        await until('the job has ended', async () => (await jobOf(id)).exitCode !== undefined, 200_000)
        return jobOf(id)
      }
      const fetch = async (host: string): Promise<any> =>
        endOf(
          await submit({
            run: 'true',
            where: 'JobNetwork == "internet" && Name == "bob-pc"',
            stage: { from: { file: `http://${host}:8000/` } },
          }),
        )
      expect(await fetch('198.51.100.7')).toMatchObject({ state: 'done' })
      expect(await fetch('10.1.2.3')).toMatchObject({
        state: 'failed',
        reason: expect.stringContaining('`roost node share 10.1.2.3:8000`'),
      })
      await bob.json('node', 'share', '10.1.2.0/24')
      expect(await fetch('10.1.2.3')).toMatchObject({ state: 'done' })

      // As with Dask, the server is another job, or the engine that submits the workers.
      const serve = ['-u', '-m', 'http.server']
      const server = await submit({ run: [PYTHON, ...serve, '7200'], where: 'Name == "alice-pc"' })
      const { path } = await alice.json('slurm', 'env')
      const engine = spawn(...on(submitter, 'env', `PATH=${path}`, PYTHON, ...serve, '7201'), { cwd: alice.home })
      servers.push(engine)
      await once(engine.stdout, 'data')
      await until('the server listens', async () => (await alice.run('logs', server)).stdout.includes('Serving'))
      const connect = `import socket; print([socket.socket().connect_ex(('${addressOf(submitter)}', port)) for port in (7200, 7201, 8000)])`
      const client = await submit({ run: [PYTHON, '-c', connect], where: 'Name == "bob-pc"' })
      await endOf(client)
      expect(await alice.run('logs', client)).toMatchObject({
        stdout: '[0, 0, 111]\n',
        stderr: expect.stringContaining(`bob-pc refused this job a connection to ${addressOf(submitter)}:8000;`),
      })
      await alice.json('cancel', server)

      // The router is on the LAN, but it is no node.
      const guest = await submit({ run: [PYTHON, ...serve, '7202'], where: 'Name == "bob-pc"' })
      await until('the guest listens', async () => (await alice.run('logs', guest)).stdout.includes('Serving'))
      const answerAt = async (host: TestHost): Promise<string> =>
        (await promisify(execFile)(...on(host, PYTHON, '-c', CLIENT, `${addressOf(lender)} 7202`))).stdout
      expect(await answerAt(submitter)).toContain('tcp')
      expect(await answerAt(router)).not.toContain('tcp')
      await until('the job is told', async () =>
        (await alice.run('logs', guest)).stderr.includes(`from ${addressOf(router)}, which is no node`),
      )
      await alice.json('cancel', guest)

      internet.allowOnly(lender, 'input', 7400)
      const gang = await submit({ run: [PYTHON, '-c', UNIT], nodes: 2 })
      await until('the gang waits', async () =>
        (await jobOf(gang)).reason.includes('alice-pc cannot connect to bob-pc'),
      )
      execFileSync(...on(lender, 'nft', 'delete table inet firewall'))
      expect(await endOf(gang)).toMatchObject({ state: 'done' })
      expect((await alice.run('logs', gang)).stdout).toContain(`${addressOf(submitter)} =eth closed`)
    } finally {
      await bob.run('down')
    }
  })
})
