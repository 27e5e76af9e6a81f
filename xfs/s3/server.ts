import { randomUUID } from 'node:crypto'
import { STATUS_CODES, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import { chunksOf, listenAt, type Endpoint } from '../../lib/http/index.ts'
import { Abort, free } from '../../overlay/index.ts'
import type { AccessKeys } from './access-keys.ts'
import { operationOf, type Grid, type Reply } from './operations/index.ts'
import { asS3Error, authenticate, Body, parseRequest, S3Error, toXml, XML_DECLARATION } from './wire/index.ts'

/** How long a connection may be silent. A transfer may take any time while it makes progress. */
const IDLE_MS = 120_000
/** The interval between the spaces that keep a client waiting, as S3 sends them during a long copy. */
const KEEP_ALIVE_MS = 10_000
/** How long the rest of a refused upload is discarded, so that the client gets to read the error. */
const DISCARD_MS = 30_000
const XML_HEADERS = { 'content-type': 'application/xml' }

interface ServerDependencies {
  readonly grid: Grid
  readonly keys: Pick<AccessKeys, 'find' | 'accountOf'>
}

/** Opens an S3 endpoint. It uses Node's streams directly, because web streams would double the cost of a request. */
export async function serveS3(endpoint: Endpoint, dependencies: ServerDependencies): Promise<Server> {
  const server = await listenAt(endpoint, { requestTimeout: 0, keepAliveTimeout: IDLE_MS })
  const handle = (request: IncomingMessage, response: ServerResponse): void =>
    void respond(request, response, dependencies).catch(() => response.destroy())
  // S3 ignores an `Expect` header that it does not know, which Node would answer with 417.
  for (const event of ['request', 'checkContinue', 'checkExpectation']) server.on(event, handle)
  return server.setTimeout(IDLE_MS).on('clientError', refuseMalformed)
}

async function respond(
  incoming: IncomingMessage,
  response: ServerResponse,
  { grid, keys }: ServerDependencies,
): Promise<void> {
  const signal = new Abort()
  response.once('close', () => signal.abort())
  const cleanups: (() => void)[] = []
  const onFailure = (cleanUp: () => void): void => void cleanups.push(cleanUp)
  let keepAliveTimer: NodeJS.Timeout | undefined
  const keepAlive = (): void => {
    keepAliveTimer ??= setInterval(() => {
      if (response.headersSent) response.write(' ')
      else response.writeHead(200, XML_HEADERS).write(XML_DECLARATION)
    }, KEEP_ALIVE_MS)
  }
  try {
    const request = parseRequest(incoming.method ?? '', incoming.url ?? '', incoming.rawHeaders)
    const { key, verifyChunk } = authenticate(request, (id) => keys.find(id), Date.now())
    const account = keys.accountOf(key)
    if (account.isReadOnly && request.method !== 'GET' && request.method !== 'HEAD')
      throw new S3Error('AccessDenied', 'this access key is read-only')
    const operation = operationOf(request)
    const isWaiting = /\b100-continue\b/i.test(request.headers.get('expect') ?? '')
    const body = new Body(receive(incoming, response, isWaiting), request.headers, verifyChunk)
    await send(response, await operation({ ...request, grid, account, body, signal, keepAlive, onFailure }), signal)
  } catch (thrown) {
    for (const cleanUp of cleanups) cleanUp()
    const error = asS3Error(thrown)
    const requestId = randomUUID()
    if (error.code === 'InternalError' && !signal.aborted)
      grid.host.log.error({ error: thrown, requestId }, 'S3 request failed')
    // Only a broken connection tells a client that a download is incomplete.
    if (response.headersSent && !keepAliveTimer) throw error
    const headers = {
      'x-amz-request-id': requestId,
      ...(error.code === 'NoSuchKey' && { 'x-amz-delete-marker': 'false' }),
    }
    await send(response, { status: error.status, headers, xml: errorXml(error, requestId) }, signal)
  } finally {
    clearInterval(keepAliveTimer)
    if (!incoming.resume().complete) setTimeout(() => incoming.complete || incoming.destroy(), DISCARD_MS).unref()
  }
}

/** Yields a request's body. A client that waits for `100 Continue` gets it only once the body is wanted. */
async function* receive(
  incoming: IncomingMessage,
  response: ServerResponse,
  isWaiting: boolean,
): AsyncGenerator<Uint8Array, void, void> {
  if (isWaiting) response.writeContinue()
  yield* chunksOf(incoming)
}

async function send(
  response: ServerResponse,
  { status = 200, headers = {}, xml, data }: Reply,
  signal: Abort,
): Promise<void> {
  if (xml) {
    if (response.headersSent) return void response.end(toXml(...xml))
    const bytes = Buffer.from(XML_DECLARATION + toXml(...xml))
    return void response.writeHead(status, { ...headers, ...XML_HEADERS, 'content-length': bytes.length }).end(bytes)
  }
  let sent = Promise.withResolvers<unknown>()
  signal.addEventListener('abort', () => sent.resolve(true))
  for await (const bytes of data ?? []) {
    if (signal.aborted) return
    // The status is sent with the first chunk, so that an unreadable object gets a proper error.
    if (!response.headersSent) response.writeHead(status, headers)
    sent = Promise.withResolvers()
    response.write(bytes, sent.resolve)
    const hasFailed = await sent.promise
    if (hasFailed) return
    free(bytes)
  }
  if (!response.headersSent)
    response.writeHead(
      status,
      status === 200 ? { ...headers, 'content-length': headers['content-length'] ?? 0 } : headers,
    )
  response.end()
}

function errorXml({ code, message }: S3Error, RequestId?: string): NonNullable<Reply['xml']> {
  return ['Error', { Code: code, Message: message.replace(/[\p{Cc}\ufffe\uffff]/gu, '?'), RequestId }]
}

/** Answers bytes that are not HTTP. On a used connection a download may be under way, so that one is just closed. */
function refuseMalformed({ message }: Error, socket: Duplex & { readonly bytesWritten?: number }): void {
  if (!socket.writable || socket.bytesWritten !== 0) return void socket.destroy()
  const body = XML_DECLARATION + toXml(...errorXml(new S3Error('InvalidRequest', message)))
  const head = `HTTP/1.1 400 ${STATUS_CODES[400]}\r\nconnection: close\r\ncontent-type: application/xml\r\n\r\n`
  socket.end(head + body, () => socket.destroy())
}
