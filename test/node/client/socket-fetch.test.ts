import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type RequestListener, type Server } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { fetchStatus, socketFetch } from '../../../node/client/index.ts'
import { RoostError } from '../../../overlay/index.ts'

let dir: string
let server: Server | undefined

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'roost-client-'))
})

afterEach(async () => {
  server?.closeAllConnections()
  await new Promise((resolve) => (server ? server.close(resolve) : resolve(undefined)))
  server = undefined
  rmSync(dir, { recursive: true })
})

async function serve(listener: RequestListener, signal = new AbortController().signal) {
  const path = join(dir, 'roost.sock')
  server = createServer(listener)
  await new Promise<void>((resolve) => server!.listen(path, resolve))
  return socketFetch(path, { signal, unreachableHint: 'start it' })
}

test('sends the method, path, query, headers and body', async () => {
  const fetch = await serve((request, response) => {
    let body = ''
    request.on('data', (chunk) => (body += chunk))
    request.on('end', () => {
      const { method, url, headers } = request
      response.end(JSON.stringify({ method, url, header: headers['x-test'], length: headers['content-length'], body }))
    })
  })
  const reply = await fetch('http://anywhere/a/b?c=d', { method: 'PUT', headers: { 'x-test': 'y' }, body: 'hello' })
  expect(await reply.json()).toEqual({ method: 'PUT', url: '/a/b?c=d', header: 'y', length: '5', body: 'hello' })
})

test('supports the body methods of Response, and reads a body only once', async () => {
  const fetch = await serve((request, response) => {
    response.writeHead(request.url === '/nothing' ? 204 : 200, { 'content-type': 'text/plain' }).end('héllo')
  })
  const reply = await fetch('/')
  const copy = reply.clone()
  expect([await reply.text(), await copy.text(), reply.headers.get('Content-Type')]).toEqual([
    'héllo',
    'héllo',
    'text/plain',
  ])
  await expect(reply.text()).rejects.toThrow(TypeError)
  expect(await (await fetch('/')).blob()).toMatchObject({ type: 'text/plain', size: 6 })
  expect((await (await fetch('/')).arrayBuffer()).byteLength).toBe(6)
  const nothing = await fetch('/nothing')
  expect([nothing.body, await nothing.text()]).toEqual([null, ''])
})

test('an interrupted form upload fails without an unhandled rejection', async () => {
  const unhandled: unknown[] = []
  const note = (thrown: unknown): void => void unhandled.push(thrown)
  process.on('unhandledRejection', note)
  onTestFinished(() => void process.off('unhandledRejection', note))
  const formOf = (byteCount: number): FormData => {
    const form = new FormData()
    for (const name of ['statement', 'file']) form.set(name, new Blob([new Uint8Array(byteCount)]))
    return form
  }
  const unreachable = socketFetch(join(dir, 'nobody.sock'), {
    signal: new AbortController().signal,
    unreachableHint: '',
  })
  const disconnecting = await serve((request) => request.socket.destroy())
  for (const byteCount of [10, 200_000, 10, 200_000]) {
    const init = { method: 'POST', body: formOf(byteCount) }
    await expect(unreachable('/', init)).rejects.toMatchObject({ code: 'DAEMON_UNREACHABLE' })
    await expect(disconnecting('/', init)).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
  }
  for (let turn = 0; turn < 50; turn++) await new Promise((resolve) => setImmediate(resolve))
  expect(unhandled).toEqual([])
})

test('sends a large form completely', async () => {
  const fetch = await serve((request, response) => {
    let byteCount = 0
    request.on('data', (chunk) => (byteCount += chunk.length))
    request.on('end', () => response.end(String(byteCount)))
  })
  const form = new FormData()
  form.set('file', new Blob([new Uint8Array(3_000_000)]))
  expect(Number(await (await fetch('/', { method: 'POST', body: form })).text())).toBeGreaterThan(3_000_000)
})

test('streams the response body', async () => {
  let more: () => void = () => {}
  const fetch = await serve((_request, response) => {
    response.write('first')
    more = () => response.end('second')
  })
  const reader = (await fetch('/')).body!.getReader()
  expect(new TextDecoder().decode((await reader.read()).value)).toBe('first')
  more()
  expect(new TextDecoder().decode((await reader.read()).value)).toBe('second')
  expect((await reader.read()).done).toBe(true)
})

test('throws the error that a response contains', async () => {
  const error = new RoostError('UNSCHEDULABLE', 'no such machine', { hint: 'wait', data: { wanted: 4 } })
  const fetch = await serve((_request, response) => response.writeHead(409).end(JSON.stringify({ error })))
  await expect(fetch('/')).rejects.toMatchObject({ code: 'UNSCHEDULABLE', message: 'no such machine', hint: 'wait' })
})

test('throws INTERNAL for an error response without an error record', async () => {
  const fetch = await serve((_request, response) => response.writeHead(502).end('<html>'))
  await expect(fetch('/')).rejects.toMatchObject({ code: 'INTERNAL', message: expect.stringContaining('502') })
})

test('throws TIMEOUT if the daemon gave up on receiving the request', async () => {
  const fetch = await serve((_request, response) => response.writeHead(408).end())
  await expect(fetch('/')).rejects.toMatchObject({ code: 'TIMEOUT', certain: false })
})

test('throws DAEMON_UNREACHABLE with a hint if no daemon is listening', async () => {
  const fetch = socketFetch(join(dir, 'none.sock'), {
    signal: new AbortController().signal,
    unreachableHint: 'start it',
  })
  await expect(fetch('/')).rejects.toMatchObject({ code: 'DAEMON_UNREACHABLE', hint: 'start it' })
})

test('reports an uncertain outcome if the connection closes before the response', async () => {
  const fetch = await serve((request) => request.socket.destroy())
  await expect(fetch('/')).rejects.toMatchObject({ code: 'CONNECTION_LOST', certain: false })
})

test('throws CONNECTION_LOST if the connection closes during the response', async () => {
  const fetch = await serve((request, response) => {
    response.writeHead(200, { 'content-length': '100' }).write('some', () => request.socket.destroy())
  })
  const reply = await fetch('/')
  await expect(reply.text()).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
})

test('Ctrl-C aborts pending requests and bodies', async () => {
  const interrupt = new AbortController()
  const fetch = await serve((request, response) => {
    if (request.url === '/body') response.write('first')
  }, interrupt.signal)
  const waiting = fetch('/never')
  const body = (await fetch('/body')).text()
  interrupt.abort()
  await expect(waiting).rejects.toMatchObject({ code: 'CANCELLED' })
  await expect(body).rejects.toMatchObject({ code: 'CANCELLED' })
  // A request with its own signal is not affected.
  const own = new AbortController()
  await expect((await fetch('/body', { signal: own.signal })).status).toBe(200)
})

test('a daemon that does not report its status is unreachable, which is not an interruption', async () => {
  const fetch = await serve(() => {})
  await expect(fetchStatus(fetch, 50)).rejects.toMatchObject({
    code: 'DAEMON_UNREACHABLE',
    message: 'the daemon did not answer within 0.05 s',
  })
})
