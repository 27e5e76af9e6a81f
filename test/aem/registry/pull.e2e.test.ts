import { once } from 'node:events'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { connect, type AddressInfo } from 'node:net'
import { basename, join } from 'node:path'
import { pipeline } from 'node:stream'
import { text } from 'node:stream/consumers'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { BlobCache } from '../../../aem/execution/images/blob-cache.ts'
import { pull, type PulledLayers, type PullOptions } from '../../../aem/execution/images/pull.ts'
import { serveFile } from '../../support/web-server.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { makeLayout, writeTree } from '../execution/layout.ts'

/** Tests behaviour that docker-registry does not show, with servers that answer from an OCI layout. */

const login = { username: 'me', password: 'word' }
let layout: string
let root: string
let cache: BlobCache

beforeEach(() => {
  layout = makeLayout(temporaryDirectory(), [writeTree(temporaryDirectory(), { file: 'text' })])
  root = temporaryDirectory()
  cache = new BlobCache(root, Infinity)
})
afterEach(() => void vi.unstubAllEnvs())

const serve = async (answer: RequestListener): Promise<string> => new URL((await serveFile(answer)).url).host
const blobs: RequestListener = ({ url = '' }, response) =>
  void response.end(readFileSync(join(layout, 'blobs', basename(url).replace(':', '/'))))
const behindLogin =
  (answer: RequestListener): RequestListener =>
  (request, response) => {
    if (request.headers.authorization === `Basic ${btoa('me:word')}`) answer(request, response)
    else response.writeHead(401, { 'www-authenticate': 'Basic realm="test"' }).end()
  }

function pullFrom(host: string, options: Partial<PullOptions> = {}, owner = 'member'): Promise<PulledLayers> {
  const { digest } = JSON.parse(readFileSync(join(layout, 'index.json'), 'utf8')).manifests[0]
  const defaults = { signal: new AbortController().signal, bytesMax: Infinity, report() {}, note() {} }
  return cache.use(owner, (get) =>
    pull(`docker://${host}/app@${digest}`, get, { localAccess: 'allow', ...defaults, ...options }),
  )
}

test('uses basic authentication, and drops it at a redirect to another origin', async () => {
  const sent: unknown[] = []
  const storage = await serve((request, response) => {
    sent.push(request.headers.authorization)
    blobs(request, response)
  })
  const host = await serve(
    behindLogin(({ url }, response) => void response.writeHead(307, { location: `http://${storage}${url}` }).end()),
  )
  expect((await pullFrom(host, { login })).files).toHaveLength(1)
  expect(sent).toEqual([undefined, undefined, undefined])
})

test('ignores a challenge from the target of a redirect', async () => {
  const tokens = await serveFile((_, response) => void response.end('{}'))
  const storage = await serve(
    (_, response) => void response.writeHead(401, { 'www-authenticate': `Bearer realm="${tokens.url}"` }).end(),
  )
  const host = await serve((_, response) => void response.writeHead(307, { location: `http://${storage}/` }).end())
  await expect(pullFrom(host, { login })).rejects.toThrow('401')
  expect(tokens.asked).toEqual([])
})

test('renews an expired token with a refresh token', async () => {
  let served = 0
  const tokens = await serveFile(async (request, response) => {
    response.end(
      JSON.stringify({ access_token: `${new URLSearchParams(await text(request)).get('refresh_token')}${served}` }),
    )
  })
  const host = await serve((request, response) => {
    if (request.headers.authorization !== `Bearer word${served}`)
      return void response.writeHead(401, { 'www-authenticate': `Bearer service=test, realm="${tokens.url}"` }).end()
    served++
    blobs(request, response)
  })
  await pullFrom(host, { login: { ...login, username: '<token>' } })
  expect(tokens.asked).toHaveLength(3)
})

test('cached blobs serve only the member that pulled them', async () => {
  const host = await serve(behindLogin(blobs))
  expect(await pullFrom(host, { login })).toEqual(await pullFrom(host))
  await expect(pullFrom(host, {}, 'other')).rejects.toThrow('401')
})

test('refuses a changed manifest, configuration or layer, and does not cache it', async () => {
  const host = await serve(blobs)
  for (const name of readdirSync(join(layout, 'blobs/sha256'))) {
    const file = join(layout, 'blobs/sha256', name)
    const bytes = readFileSync(file)
    writeFileSync(file, bytes.toReversed())
    await expect(pullFrom(host, {}, name)).rejects.toThrow(`${name} does not match its digest`)
    writeFileSync(file, bytes)
    await pullFrom(host, {}, name)
  }
})

test('evicts blobs beyond the limit only after the pull', async () => {
  cache = new BlobCache(root, 1)
  await pullFrom(await serve(blobs))
  expect(readdirSync(root)).toEqual([])
})

test('does not pull from this machine if local access is denied', async () => {
  await expect(pullFrom(await serve(blobs), { localAccess: 'deny' })).rejects.toThrow('is this machine')
})

test('pulls through a proxy', async () => {
  const direct = await serveFile((_, response) => void response.writeHead(403).end())
  const proxy = createServer(blobs)
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => proxy.close().closeAllConnections())
  const { port } = proxy.address() as AddressInfo
  proxy.on('connect', (_, socket) => {
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => {})
  })
  for (const name of ['http_proxy', 'https_proxy']) vi.stubEnv(name, `http://127.0.0.1:${port}`)
  vi.stubEnv('no_proxy', '')
  expect((await pullFrom(new URL(direct.url).host, { isLocal: () => false })).files).toHaveLength(1)
  expect(direct.asked).toEqual([])
})
