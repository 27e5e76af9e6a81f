import { once } from 'node:events'
import { existsSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { requireSameVersion, socketFetch, versionGuardFor } from '../../../node/client/index.ts'
import { SOCKET_NAME, stampSocket } from '../../../node/data/index.ts'
import type { Fetch } from '../../../overlay/contract/index.ts'
import { temporaryDirectory } from '../data/temporary.ts'

interface FakeDaemon {
  readonly server: Server
  readonly requests: string[]
  stop(): Promise<void>
}

async function serve(dataDir: string, version: string): Promise<FakeDaemon> {
  const requests: string[] = []
  const server = createServer(({ method, url }, response) => {
    requests.push(`${method} ${url}`)
    response.end(JSON.stringify({ version }))
  }).listen(join(dataDir, SOCKET_NAME))
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  return { server, requests, stop: async () => void (await once(server.close(), 'close')) }
}

function clientOf(dataDir: string): Fetch {
  const fetch = socketFetch(join(dataDir, SOCKET_NAME), { signal: new AbortController().signal, unreachableHint: '' })
  return versionGuardFor(dataDir, fetch, { env: {}, version: '0.5.0' })(fetch)
}

test('a stamped socket costs no further request, and the stamp goes with the socket', async () => {
  const dataDir = temporaryDirectory()
  const { server, requests, stop } = await serve(dataDir, '0.5.0')
  stampSocket(server, '0.5.0')
  await (await clientOf(dataDir)('/jobs', { method: 'POST' })).text()
  expect(requests).toEqual(['POST /jobs'])
  await stop()
  expect(existsSync(join(dataDir, `${SOCKET_NAME}.version`))).toBe(false)
})

test('without a stamp, the daemon is asked once', async () => {
  const dataDir = temporaryDirectory()
  const { requests } = await serve(dataDir, '0.5.0')
  const fetch = clientOf(dataDir)
  for (const path of ['/a', '/b']) await (await fetch(path)).text()
  expect(requests).toEqual(['GET /status', 'GET /a', 'GET /b'])
})

test('a daemon of another version gets no request, even beside the stamp of a killed daemon', async () => {
  const dataDir = temporaryDirectory()
  const file = join(dataDir, `${SOCKET_NAME}.version`)
  const killed = await serve(dataDir, '0.5.0')
  // No daemon restarts within one tick of the file system's clock.
  utimesSync(join(dataDir, SOCKET_NAME), 1, 1)
  stampSocket(killed.server, '0.5.0')
  const stamp = readFileSync(file)
  await killed.stop()
  writeFileSync(file, stamp)
  const { requests } = await serve(dataDir, '0.4.0')
  await expect(clientOf(dataDir)('/jobs', { method: 'POST' })).rejects.toMatchObject({
    code: 'DAEMON_VERSION_MISMATCH',
    message: 'the daemon runs roost 0.4.0, but this is roost 0.5.0',
    hint: 'restart it: `roost down && roost up --detach`, or `roost service restart`',
  })
  expect(requests).toEqual(['GET /status'])
})

test('a client that has had a response goes on after an upgrade, but a new one is refused', async () => {
  const dataDir = temporaryDirectory()
  const fetch = clientOf(dataDir)
  await expect(fetch('/a')).rejects.toMatchObject({ code: 'DAEMON_UNREACHABLE' })
  const before = await serve(dataDir, '0.5.0')
  await (await fetch('/a')).text()
  await before.stop()
  const { server, requests } = await serve(dataDir, '0.10.0')
  stampSocket(server, '0.10.0')
  await (await fetch('/b')).text()
  await expect(clientOf(dataDir)('/c')).rejects.toMatchObject({ hint: 'use roost 0.10.0 here too' })
  expect(requests).toEqual(['GET /b', 'GET /status'])
})

test.each([
  ['0.1.0', 'the daemon of alice runs roost 0.1 to 0.3, but this is roost 0.5.0'],
  [undefined, 'the daemon of alice runs roost 0.4 or earlier, but this is roost 0.5.0'],
])('a guest is told who can restart a daemon that calls itself %s', (version, message) => {
  expect(() => requireSameVersion({ version }, { version: '0.5.0', sharedBy: 'alice' })).toThrow(
    expect.objectContaining({ message, hint: 'ask alice to restart it with roost 0.5.0' }),
  )
})

test("a user's program accepts a newer daemon, but not an older one", () => {
  const check = { version: '0.5.0', acceptsNewer: true }
  expect(() => requireSameVersion({ version: '0.10.0' }, check)).not.toThrow()
  expect(() => requireSameVersion({ version: '0.4.0' }, check)).toThrow('the daemon runs roost 0.4.0')
})
