import { once } from 'node:events'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, describe, expect, test } from 'vitest'
import { Counters } from '../../../../node/net/base/counters.ts'
import { HttpServer, type HttpListener } from '../../../../node/net/streams/http.ts'
import { StreamSocket } from '../../../../node/net/streams/stream-socket.ts'
import { until } from '../grid.ts'
import { streamOutcome, makeOutsider } from '../outsider.ts'

/** Tests the HTTP server against raw libp2p clients, with timeouts of milliseconds. */

const QUICK = {
  stalledMs: 300,
  sweepMs: 50,
  late: { headersTimeout: 300, requestTimeout: 600, connectionsCheckingInterval: 50 },
}

const nodes: Libp2p[] = []
const servers: HttpServer[] = []
afterEach(async () => {
  for (const server of servers.splice(0)) server.stop()
  await Promise.all(nodes.splice(0).map((node) => node.stop()))
})

async function serve(
  listener: HttpListener,
  options?: object,
): Promise<{ counters: Counters; server: HttpServer; blamed: string[]; open(protocol?: string): Promise<Stream> }> {
  const counters = new Counters()
  const blamed: string[] = []
  const server = new HttpServer(counters, (_peer, _protocol, reason) => blamed.push(reason), options)
  server.listen(listener)
  servers.push(server)
  const [here, there] = [await makeOutsider(), await makeOutsider()]
  nodes.push(here, there)
  const accept = (stream: Stream, { remotePeer }: Connection): void =>
    server.accept(new StreamSocket(stream, remotePeer.toString()))
  await there.handle('/http', accept)
  // Imitate a busy daemon, which sees a request and the stream's end at the same time.
  await there.handle('/http-late', async (stream: Stream, connection: Connection) => {
    await once(stream, 'close')
    accept(stream, connection)
  })
  const connection = await here.dial(multiaddr(String(there.getMultiaddrs()[0]!)))
  return { counters, server, blamed, open: (protocol = '/http') => connection.newStream(protocol) }
}

const text = (words: string): Uint8Array => new TextEncoder().encode(words)

/** Sends one character every few milliseconds until the text or the stream ends. */
async function spell(stream: Stream, words: string): Promise<void> {
  for (const letter of words) {
    if (stream.status !== 'open') return
    stream.send(text(letter))
    await new Promise((resolve) => setTimeout(resolve, 20))
  }
}

describe('an HTTP peer', () => {
  test('is disconnected for sending headers or a body too slowly', async () => {
    const { counters, server, open } = await serve(
      (request, response) => request.resume().on('end', () => response.end()),
      QUICK,
    )
    const head = await open()
    await Promise.all([streamOutcome(head), spell(head, `GET /${'x'.repeat(100)} HTTP/1.1\r\n`)])
    expect(head.status).not.toBe('open')
    const body = await open()
    body.send(text('POST / HTTP/1.1\r\nhost: x\r\ncontent-length: 100\r\n\r\n'))
    await Promise.all([streamOutcome(body), spell(body, 'x'.repeat(100))])
    expect(body.status).not.toBe('open')
    expect(counters.get('http_late_requests')).toBe(2)
    await until('nothing is left', () => server.socketsCount === 0)
  })

  test('is disconnected for not reading a response, but not for awaiting a slow one', async () => {
    const endless = (response: Parameters<HttpListener>[1]): void => {
      const more = (): void => {
        while (response.write(new Uint8Array(65_536)));
        response.once('drain', more)
      }
      more()
    }
    const { counters, open } = await serve((request, response) => {
      if (request.url === '/endless') endless(response)
      else setTimeout(() => response.end('at last'), 1_000)
    }, QUICK)
    const unread = await open()
    unread.pause()
    unread.send(text('GET /endless HTTP/1.1\r\nhost: x\r\n\r\n'))
    const patient = await open()
    patient.send(text('GET /slow HTTP/1.1\r\nhost: x\r\n\r\n'))
    const outcome = streamOutcome(patient, 2_000)
    await until('it is cut off', () => counters.get('http_stalled_sockets') === 1)
    expect((await outcome).received).toBeGreaterThan(0)
    expect(counters.get('http_stalled_sockets')).toBe(1)
  })
  test('is penalised for pipelining, but not for disconnecting early', async () => {
    const { counters, blamed, open } = await serve((_request, response) => {
      setTimeout(() => response.end(), 100)
    })
    const hasty = await open('/http-late')
    hasty.send(text('GET / HTTP/1.1\r\nhost: x\r\n\r\n'))
    setTimeout(() => hasty.abort(new Error('given up')), 50)
    await until('the request was received', () => counters.get('http_requests') === 1)
    expect(blamed).toEqual([])
    const greedy = await open()
    greedy.send(text('GET / HTTP/1.1\r\nhost: x\r\n\r\n'.repeat(5)))
    await streamOutcome(greedy)
    expect(blamed).toEqual(['ahead'])
    expect(counters.get('http_cut_off_sockets')).toBe(1)
  })
})
