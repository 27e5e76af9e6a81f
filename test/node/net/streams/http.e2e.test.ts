import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { queryObjects } from 'node:v8'
import { afterEach, describe, expect, test } from 'vitest'
import { callerOf } from '../../../../node/net/index.ts'
import { TestGrid, randomText, until } from '../grid.ts'
import type { TestNode } from '../grid.ts'
import { dialAsMember, streamOutcome, makeOutsider } from '../outsider.ts'

const grid = new TestGrid()
afterEach(() => grid.stop())

type Listener = Parameters<TestNode['network']['serveHttp']>[0]

async function pair(listener: Listener): Promise<{ fetch: typeof fetch; client: TestNode; server: TestNode }> {
  const [client, server] = (await grid.addConnected(2)) as [TestNode, TestNode]
  server.network.serveHttp(listener)
  return { fetch: client.network.peerFetch(server.network.self) as typeof fetch, client, server }
}

/** Forces a full garbage collection, which counting objects starts with, and lets the finalizers run. */
async function collectGarbage(): Promise<void> {
  await sleep(0)
  queryObjects(TestGrid)
  await sleep(20)
}

describe('HTTP between nodes', () => {
  test('carries the method, path, query, headers and body, and identifies the caller', async () => {
    const { fetch, client } = await pair(async (request, response) => {
      const chunks: Buffer[] = []
      for await (const chunk of request) chunks.push(chunk as Buffer)
      const seen = {
        method: request.method,
        url: request.url,
        header: request.headers['x-mark'],
        body: Buffer.concat(chunks).toString(),
        caller: callerOf(request),
      }
      response.writeHead(201, { 'content-type': 'application/json', 'x-answer': 'yes' })
      response.end(JSON.stringify(seen))
    })
    const response = await fetch('http://whatever/a/b?x=1&x=2&y=%20z', {
      method: 'POST',
      headers: { 'x-mark': 'm' },
      body: 'payload',
    })
    expect(response.status).toBe(201)
    expect(response.headers.get('x-answer')).toBe('yes')
    expect(await response.json()).toEqual({
      method: 'POST',
      url: '/a/b?x=1&x=2&y=%20z',
      header: 'm',
      body: 'payload',
      caller: client.network.self,
    })
  })

  test('accepts a global Request and returns a global Response', async () => {
    const { fetch } = await pair((_request, response) => response.writeHead(204).end())
    const response = await fetch(new Request('http://x/', { method: 'DELETE' }))
    expect(response).toBeInstanceOf(Response)
    expect(response.status).toBe(204)
  })

  test('keeps an unread body and its signal through a garbage collection', async () => {
    const { fetch } = await pair((_request, response) => response.write('begun'))
    const leaving = new AbortController()
    const { body } = await fetch('http://x/', { signal: leaving.signal })
    await collectGarbage()
    const reader = body!.pipeThrough(new TextDecoderStream()).getReader()
    expect((await reader.read()).value).toBe('begun')
    leaving.abort()
    await expect(reader.read()).rejects.toMatchObject({ name: 'AbortError' })
  })

  test('ends a response that its caller has dropped unread', async () => {
    let isClosed = false
    const { fetch } = await pair((_request, response) => response.on('close', () => (isClosed = true)).write('begun'))
    await fetch('http://x/').then(({ status }) => status)
    await until('the server to notice', () => collectGarbage().then(() => isClosed))
  })

  test('reports a body that breaks off as a lost connection', async () => {
    const hasArrived = Promise.withResolvers<void>()
    const { fetch } = await pair((_request, response) => {
      response.write('begun')
      void hasArrived.promise.then(() => response.destroy())
    })
    const response = await fetch('http://x/')
    hasArrived.resolve()
    await expect(response.text()).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
  })

  test('streams a response as it is written', async () => {
    let next = (): void => {}
    const { fetch } = await pair(async (_request, response) => {
      response.writeHead(200)
      for (const line of ['one', 'two', 'three']) {
        response.write(line)
        await new Promise<void>((resolve) => (next = resolve))
      }
      response.end()
    })
    const response = await fetch('http://x/')
    const read: string[] = []
    for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
      read.push(chunk)
      next()
    }
    expect(read).toEqual(['one', 'two', 'three'])
  })

  test('carries a large body intact in both directions', async () => {
    const { fetch } = await pair((request, response) => void request.pipe(response.writeHead(200)))
    const body = randomText(6_000_000)
    const response = await fetch('http://x/', { method: 'PUT', body })
    expect((await response.text()) === body).toBe(true)
  })

  test('applies backpressure to the writer when the reader pauses', async () => {
    let writtenBytes = 0
    const { fetch } = await pair(async (_request, response) => {
      response.writeHead(200)
      const chunk = new Uint8Array(100_000)
      const closed = once(response, 'close')
      while (writtenBytes < 200_000_000 && !response.destroyed) {
        writtenBytes += chunk.length
        if (!response.write(chunk)) await Promise.race([once(response, 'drain'), closed])
      }
      response.end()
    })
    const response = await fetch('http://x/')
    const reader = response.body!.getReader()
    await reader.read()
    await sleep(500)
    const heldBytes = writtenBytes
    expect(heldBytes).toBeLessThan(8_000_000)
    await sleep(200)
    expect(writtenBytes).toBe(heldBytes)
    let readBytes = 0
    while (readBytes < 20_000_000) readBytes += (await reader.read()).value!.length
    expect(writtenBytes).toBeGreaterThan(heldBytes)
    await reader.cancel()
  })

  test('handles more than 50 concurrent requests', async () => {
    let openCount = 0
    let mostCount = 0
    const { fetch } = await pair(async (request, response) => {
      mostCount = Math.max(mostCount, ++openCount)
      while (mostCount < 50) await sleep(5)
      openCount--
      response.end(request.url)
    })
    const answers = await Promise.all(
      Array.from({ length: 120 }, async (_, index) => (await fetch(`http://x/?n=${index}`)).text()),
    )
    expect(answers).toEqual(answers.map((_, index) => `/?n=${index}`))
  })

  test('an aborted request ends on both sides', async () => {
    let ended = false
    const { fetch } = await pair((_request, response) => {
      response.on('close', () => (ended = true))
      response.writeHead(200)
      response.write('begun')
    })
    const controller = new AbortController()
    const response = await fetch('http://x/', { signal: controller.signal })
    controller.abort()
    await expect(response.text()).rejects.toThrow()
    await until('the server to notice', () => ended)
    const before = AbortSignal.abort()
    await expect(fetch('http://x/', { signal: before })).rejects.toMatchObject({ code: 'CANCELLED' })
  })

  test('reuses streams and closes idle ones', async () => {
    const { fetch, server } = await pair((_request, response) => response.end('x'))
    for (let count = 0; count < 20; count++) await (await fetch('http://x/')).text()
    expect(server.network.metrics()['http_served_sockets_count']).toBeLessThan(5)
    await until('it ends', () => server.network.metrics()['http_served_sockets_count'] === 0)
  })

  test('fails with PEER_UNREACHABLE for a stopped peer, and CONNECTION_LOST if it stops mid-request', async () => {
    const { fetch, server } = await pair(() => {})
    const waiting = fetch('http://x/').catch((thrown: unknown) => thrown)
    await until('it is asked', () => server.network.metrics()['http_requests'] === 1)
    await server.network.stop()
    expect(await waiting).toMatchObject({ code: 'CONNECTION_LOST', certain: false })
    await expect(fetch('http://x/')).rejects.toMatchObject({ code: 'PEER_UNREACHABLE', certain: true })
  })

  test('responds with 503 while the node is starting', async () => {
    const [client, server] = await grid.addConnected(2)
    const response = await client!.network.peerFetch(server!.network.self)('http://x/')
    expect(response.status).toBe(503)
    expect(await response.json()).toMatchObject({ error: { code: 'BUSY' } })
  })

  test('returns a redirect without following it', async () => {
    const { fetch } = await pair((_request, response) => response.writeHead(302, { location: '/other' }).end())
    expect((await fetch('http://x/')).status).toBe(302)
  })

  test('a malformed request aborts its stream, and the node keeps working', async () => {
    const { fetch, server } = await pair((_request, response) => response.end('fine'))
    const outsider = await makeOutsider()
    const connection = await dialAsMember(outsider, server.network)
    for (const garbage of ['\0\0\0', 'GET\r\n\r\n', 'GET / HTTP/1.1\r\n'.padEnd(100_000, 'x')]) {
      const stream = await connection.newStream('/roost/http/1')
      const outcome = streamOutcome(stream)
      stream.send(new TextEncoder().encode(garbage))
      expect((await outcome).ended).toBe(true)
    }
    await outsider.stop()
    expect(await (await fetch('http://x/')).text()).toBe('fine')
  })
})
