import type { ChildProcess } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { request, type IncomingMessage } from 'node:http'
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { gridOf, networkIn, type Member } from '../../support/machines.ts'
import { Machine, until } from '../../support/machine.ts'
import { askRaw, socketOf } from '../../support/raw-http.ts'

/** Tests tunnels between real daemons to servers in this process. */

const SHARED_DIR = mkdtempSync(join(tmpdir(), 'roost-shared-'))
const machines: Machine[] = []
const servers: Server[] = []
let grid: Member[]
beforeAll(async () => {
  grid = await gridOf(3, machines, { ROOST_SHARED_DIR: SHARED_DIR })
})
afterAll(async () => {
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
  for (const server of servers) server.close()
  await Promise.all(machines.map((machine) => machine.end()))
  rmSync(SHARED_DIR, { recursive: true })
})

/** Starts a server on a local port. */
async function program(onSocket: (socket: Socket) => void): Promise<number> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('error', () => {})
    onSocket(socket)
  })
  servers.push(server)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return (server.address() as AddressInfo).port
}

async function publish(member: Member, name: string, ports: readonly number[], allow = ['everyone']): Promise<void> {
  const body = JSON.stringify({ name, allow, endpoints: ports.map((port) => `tcp://127.0.0.1:${port}`) })
  const headers = { 'content-type': 'application/json' }
  const answer = await askRaw(socketOf(member.machine.dataDir), '/applications', { method: 'POST', headers, body })
  expect(answer.body).toMatchObject({ name })
}

interface OpenTunnel {
  readonly port: number
  readonly lines: any[]
  close(): void
}

/** Opens a tunnel as `roost app connect` does, but in this process. */
async function open(
  member: Member,
  name: string,
  options: { owner?: string; node?: string; once?: boolean } = {},
): Promise<OpenTunnel> {
  const lines: any[] = []
  const outgoing = request({
    ...socketOf(member.machine.dataDir),
    path: `/applications/${name}/tunnel`,
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    agent: false,
  })
  outgoing.on('error', () => {})
  outgoing.end(JSON.stringify(options))
  const [incoming] = (await once(outgoing, 'response')) as [IncomingMessage]
  incoming.on('error', () => {})
  const reader = createInterface({ input: incoming })
  reader.on('line', (line) => lines.push(JSON.parse(line)))
  // The stream fails when the daemon stops or the test ends.
  reader.on('error', () => {})
  await until('it listens', () => lines.length > 0)
  return { port: lines[0].port, lines, close: () => void outgoing.destroy() }
}

function dial(port: number): Socket {
  return connect({ port, host: '127.0.0.1', allowHalfOpen: true })
}

/** Connects without sending anything and returns all that the server sends. */
async function received(port: number): Promise<string> {
  const socket = dial(port)
  let text = ''
  for await (const chunk of socket) text += String(chunk)
  return text
}

describe('a tunnel', () => {
  test('for one connection leads to the chosen node, and does not count as a forwarded port', async () => {
    const [first, second, third] = grid as [Member, Member, Member]
    for (const member of [second, third])
      await publish(member, 'twin', [await program((socket) => socket.end(member.id))])
    const options = { owner: 'any', node: third.id, once: true }
    const tunnels = await Promise.all(Array.from({ length: 65 }, () => open(first, 'twin', options)))
    for (const { port } of tunnels) expect(await received(port)).toBe(third.id)
    await expect(received(tunnels[0]!.port)).rejects.toThrow('ECONNREFUSED')
    for (const tunnel of tunnels) tunnel.close()
  })

  test('opened from the CLI reaches a remote application until it is interrupted', async () => {
    const [first, second] = grid as [Member, Member]
    await publish(second, 'echo', [await program((socket) => socket.pipe(socket))])
    let kill = (): void => {}
    let port = 0
    const running = first.machine.runWith(
      {
        onSpawn: (child) => {
          kill = () => void child.kill('SIGINT')
          child.stdout!.on('data', (text: string) => (port ||= Number(/127\.0\.0\.1:(\d+)/.exec(text)?.[1] ?? 0)))
        },
      },
      'app',
      'connect',
      'echo',
    )
    await until('it listens', () => port > 0)
    const socket = dial(port)
    socket.end('hello')
    expect(String((await once(socket, 'data'))[0])).toBe('hello')
    kill()
    expect(await running).toMatchObject({
      status: 130,
      stderr: expect.stringMatching(`connected to \\S+ \\(${second.id}\\)`),
    })
    await until('the port is closed', () => {
      const probe = dial(port)
      return once(probe, 'connect')
        .then(
          () => false,
          () => true,
        )
        .finally(() => probe.destroy())
    })
  })

  test('carries bulk data intact in both directions at once', async () => {
    const [first, second] = grid as [Member, Member]
    await publish(second, 'bulk', [await program((socket) => socket.pipe(socket))])
    const tunnel = await open(first, 'bulk')
    const chunks = Array.from({ length: 8 }, () => randomBytes(2 ** 20))
    const transfer = async (): Promise<void> => {
      const socket = dial(tunnel.port)
      const [sent, received] = [createHash('sha256'), createHash('sha256')]
      const reading = (async () => {
        for await (const chunk of socket) received.update(chunk as Uint8Array)
      })()
      for (const chunk of chunks) {
        sent.update(chunk)
        if (!socket.write(chunk)) await once(socket, 'drain')
      }
      socket.end()
      await reading
      expect(received.digest('hex')).toBe(sent.digest('hex'))
    }
    await Promise.all([transfer(), transfer(), transfer()])
    tunnel.close()
  })

  test('still delivers late data while idle and half-closed', async () => {
    const [first, second] = grid as [Member, Member]
    const port = await program((socket) => {
      socket.resume()
      socket.on('end', () => setTimeout(() => socket.end('late'), 500))
    })
    await publish(second, 'late', [port])
    const tunnel = await open(first, 'late')
    const socket = dial(tunnel.port)
    socket.end()
    expect(String((await once(socket, 'data'))[0])).toBe('late')
    tunnel.close()
  })

  test('works for an application on the same machine', async () => {
    const [first] = grid as [Member]
    await publish(first, 'here', [await program((socket) => socket.end('here'))])
    const tunnel = await open(first, 'here')
    expect(await received(tunnel.port)).toBe('here')
    tunnel.close()
  })

  test('falls back to the next endpoint, and reports an error if none is reachable', async () => {
    const [first, second, third] = grid as [Member, Member, Member]
    const gone = await program(() => {})
    servers.pop()!.close()
    await publish(second, 'some', [gone, await program((socket) => socket.end('second'))])
    await publish(third, 'some', [gone])
    const tunnel = await open(first, 'some', { owner: 'any' })
    for (let count = 0; count < 5; count++) expect(await received(tunnel.port)).toBe('second')
    tunnel.close()
    await publish(second, 'none', [gone])
    const none = await open(first, 'none')
    await expect(received(none.port)).rejects.toMatchObject({ code: 'ECONNRESET' })
    await until('it says why', () =>
      none.lines.some(({ type, code }) => type === 'failed' && code === 'ENDPOINT_UNREACHABLE'),
    )
    none.close()
  })

  test("aborts existing connections and reroutes new ones when an endpoint's machine dies", async () => {
    const [first, second, third] = grid as [Member, Member, Member]
    const waiting = new Set<Socket>()
    const says = (name: string): Promise<number> =>
      program((socket) => {
        socket.write(name)
        waiting.add(socket)
      })
    await publish(second, 'either', [await says('two')])
    await publish(third, 'either', [await says('three')])
    const tunnel = await open(first, 'either', { owner: 'any' })
    const greeted = async (): Promise<{ socket: Socket; by: string }> => {
      const socket = dial(tunnel.port)
      socket.on('error', () => {})
      return { socket, by: String((await once(socket, 'data'))[0]) }
    }
    let doomed = await greeted()
    for (let count = 0; count < 50 && doomed.by !== 'three'; count++) {
      doomed.socket.destroy()
      doomed = await greeted()
    }
    expect(doomed.by).toBe('three')
    await third.machine.kill(third.daemon)
    await until('it is broken', () => doomed.socket.destroyed)
    for (let count = 0; count < 5; count++) {
      const { socket, by } = await greeted()
      expect(by).toBe('two')
      socket.destroy()
    }
    tunnel.close()
    for (const socket of waiting) socket.destroy()
    third.daemon = await third.machine.up()
  })
})

describe('tunnel access control', () => {
  test('a server is private until its owner allows a member or group, and each connection is checked', async () => {
    const [first, second, third] = grid as [Member, Member, Member]
    const port = String(await program((socket) => socket.end('notes')))
    const share = async (...flags: string[]): Promise<string> =>
      (await second.machine.run('app', 'publish', 'notes', '--port', port, ...flags)).stderr
    const visitor = (await third.machine.ask('/vo/sessions')).member.id
    expect(await share()).toContain('only you can connect')
    const own = await open(second, 'notes')
    expect(await received(own.port)).toBe('notes')
    for (const name of ['notes', 'any/notes'])
      expect((await first.machine.run('app', 'connect', name)).stderr).toMatch(
        /not shared it with you.*ask .* to add `--allow \S+` to their `roost app publish notes`/s,
      )
    expect(await share('--allow', 'nobody')).toContain('MEMBER_NOT_FOUND')

    await first.machine.json('vo', 'group', 'add', 'readers', visitor)
    await expect.poll(() => share('--allow', 'readers')).toContain('you and group:readers can connect')
    const tunnel = await open(third, 'notes')
    expect(await received(tunnel.port)).toBe('notes')
    expect((await first.machine.run('app', 'connect', 'notes')).stderr).toContain('DENIED')
    await share()
    await expect(received(tunnel.port)).rejects.toMatchObject({ code: 'ECONNRESET' })
    await until('it says why', () => tunnel.lines.some(({ code, hint }) => code === 'DENIED' && /--allow/.test(hint)))
    await share('--allow', visitor)
    expect(await received(tunnel.port)).toBe('notes')
    for (const one of [own, tunnel]) one.close()
  })

  test("another member's private name does not make a lookup ambiguous", async () => {
    const [first, second, third] = grid as [Member, Member, Member]
    await publish(second, 'wiki', [await program((socket) => socket.end('shared'))])
    await publish(third, 'wiki', [await program((socket) => socket.end('private'))], [])
    const tunnels = [await open(first, 'wiki'), await open(first, 'wiki', { owner: 'any' })]
    for (const tunnel of tunnels)
      for (let count = 0; count < 3; count++) expect(await received(tunnel.port)).toBe('shared')
    for (const tunnel of tunnels) tunnel.close()
  })

  test("a guest connects as themselves, not as the daemon's user", async () => {
    const [first, second] = grid as [Member, Member]
    const guest = new Machine({ ROOST_SHARED_DIR: SHARED_DIR, ROOST_USER_NAME: 'guest' })
    machines.push(guest)
    await first.machine.json('node', 'guests', 'on')
    await guest.json('join', (await first.machine.json('invite')).ticket, '--via', userInfo().username)
    const host = (await first.machine.ask('/vo/sessions')).member.id
    const port = await program((socket) => socket.end('diary'))
    await publish(first, 'own-diary', [port], [])
    await publish(second, 'diary', [port], [host])
    for (const name of ['own-diary', 'diary'])
      expect((await guest.run('app', 'connect', name)).stderr).toContain('`--allow guest`')
    await publish(second, 'diary', [port], ['guest'])
    expect((await first.machine.run('app', 'connect', 'diary')).stderr).toContain('not shared it with you')
    const connecting = Promise.withResolvers<ChildProcess>()
    const running = guest.runWith({ onSpawn: connecting.resolve }, 'app', 'connect', 'diary')
    const child = await connecting.promise
    const [address] = await once(child.stdout!, 'data')
    expect(await received(Number(String(address).split(':')[1]))).toBe('diary')
    child.kill('SIGINT')
    await running
  })

  test("a name reaches only its owner's endpoints, not those of another publisher", async () => {
    const [first, second, third] = grid as [Member, Member, Member]
    await publish(second, 'till', [await program((socket) => socket.end('mine'))])
    const implicit = await open(first, 'till')
    const explicit = await open(first, 'till', { owner: second.id })
    await publish(third, 'till', [await program((socket) => socket.end('outsider'))])
    const foreign = await open(first, 'till', { owner: third.id })
    await until('the other publisher is known', async () => (await received(foreign.port)) === 'outsider')
    for (let count = 0; count < 5; count++)
      for (const { port } of [implicit, explicit]) expect(await received(port)).toBe('mine')
    const refused = await askRaw(socketOf(first.machine.dataDir), '/applications/till/tunnel', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '{}',
    })
    expect(refused.body.error).toMatchObject({ code: 'ID_AMBIGUOUS', hint: expect.stringContaining('any/till') })
    for (const tunnel of [implicit, explicit, foreign]) tunnel.close()
    const member = await networkIn(first)
    const request = { name: 'till', instance: 'main', owner: second.id, endpoint: 0 }
    await expect(member.openTunnel(first.id, request, new AbortController().signal)).rejects.toMatchObject({
      code: 'APPLICATION_NOT_FOUND',
    })
    await member.stop()
  })

  test('unpublished, withdrawn and non-local endpoints are unreachable', async () => {
    const [first] = grid as [Member]
    let connectionCount = 0
    const port = await program((socket) => {
      connectionCount++
      socket.end('secret')
    })
    const member = await networkIn(first)
    const never = new AbortController().signal
    const code = (request: any): Promise<string> =>
      member.openTunnel(first.id, request, never).then(
        () => 'open',
        (thrown) => thrown.code,
      )
    try {
      for (const request of [null, 7, {}, { port }, { name: 'x', instance: 'main', endpoint: 99 }, { name: ['x'] }])
        expect([request, await code(request)]).toEqual([request, 'MESSAGE_MALFORMED'])
      const asked = { name: 'vault', instance: 'main', endpoint: 0 }
      expect(await code(asked)).toBe('APPLICATION_NOT_FOUND')
      await publish(first, 'vault', [port])
      expect(await code({ ...asked, endpoint: 1 })).toBe('APPLICATION_NOT_FOUND')
      expect(await code({ ...asked, instance: 'other' })).toBe('APPLICATION_NOT_FOUND')
      expect(connectionCount).toBe(0)
      expect(await code(asked)).toBe('open')
      await askRaw(socketOf(first.machine.dataDir), '/applications/vault', { method: 'DELETE' })
      expect(await code(asked)).toBe('APPLICATION_NOT_FOUND')
      const elsewhere = JSON.stringify({ name: 'vault', allow: ['everyone'], endpoints: ['tcp://192.0.2.1:22'] })
      const headers = { 'content-type': 'application/json' }
      await askRaw(socketOf(first.machine.dataDir), '/applications', { method: 'POST', headers, body: elsewhere })
      expect(await code(asked)).toBe('DENIED')
      await expect.poll(() => connectionCount).toBe(1)
    } finally {
      await member.stop()
    }
  })

  test('a node from another grid is rejected', async () => {
    const [first] = grid as [Member]
    const port = await program((socket) => socket.end('secret'))
    await publish(first, 'private', [port])
    const nonMember = (await gridOf(1, machines))[0]!
    const outsider = await networkIn(nonMember)
    const { addresses } = await first.machine.ask('/status')
    outsider.know(first.id, addresses)
    const request = { name: 'private', instance: 'main', endpoint: 0 }
    await expect(outsider.openTunnel(first.id, request, new AbortController().signal)).rejects.toMatchObject({
      code: 'CREDENTIAL_INVALID',
    })
    await outsider.stop()
  })

  test('an unknown name and a port in use are reported immediately', async () => {
    const [first] = grid as [Member]
    expect(await first.machine.run('app', 'connect', 'nothing')).toMatchObject({ status: 3 })
    const taken = await program(() => {})
    await publish(first, 'thing', [taken])
    expect(await first.machine.run('app', 'connect', 'thing', String(taken))).toMatchObject({
      status: 7,
      stderr: expect.stringContaining('PORT_TAKEN'),
    })
  })
})
