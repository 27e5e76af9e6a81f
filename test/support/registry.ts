import 'reflect-metadata'
import { X509CertificateGenerator } from '@peculiar/x509'
import { spawn } from 'node:child_process'
import { hash, KeyObject, sign } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { until } from './machine.ts'

const PROGRAM = '/usr/bin/docker-registry'

export const hasRegistry = existsSync(PROGRAM)
export const REGISTRY_PASSWORD = 'pass:w0rd-of-the-registry'
export const REGISTRY_AUTH = Buffer.from(`member:${REGISTRY_PASSWORD}`).toString('base64')

export interface Registry {
  /** The address and port. */
  readonly host: string
  /** Pushes OCI layouts as one multi-platform image, and returns its digest. */
  push(name: string, tag: string, layouts: readonly string[]): Promise<string>
  stop(): Promise<void>
}

/** Starts docker-registry with a token server on loopback. Images below `private/` need `REGISTRY_AUTH`. */
export async function startRegistry(directory: string): Promise<Registry> {
  mkdirSync(directory)
  const [rootcertbundle, config] = [join(directory, 'issuer.pem'), join(directory, 'config.yml')]
  const issue = await createIssuer(rootcertbundle)
  const tokens = createServer(({ url = '', headers: { authorization } }, response) => {
    if (authorization && authorization !== `Basic ${REGISTRY_AUTH}`) return void response.writeHead(401).end()
    const name = new URLSearchParams(url.split('?')[1]).get('scope')!.split(':')[1]!
    response.end(JSON.stringify({ token: issue(name, authorization || !name.startsWith('private/') ? ['pull'] : []) }))
  })
  await once(tokens.listen(0, '127.0.0.1'), 'listening')
  const realm = `http://127.0.0.1:${(tokens.address() as AddressInfo).port}/token`
  const auth = { token: { realm, service: 'test', issuer: 'test', rootcertbundle } }
  const storage = { filesystem: { rootdirectory: directory } }
  writeFileSync(config, JSON.stringify({ version: '0.1', http: { addr: '127.0.0.1:0' }, storage, auth }))
  const child = spawn(PROGRAM, ['serve', config], { stdio: ['ignore', 'ignore', 'pipe'], env: {} })
  const closed = once(child, 'close')
  let log = ''
  child.stderr.on('data', (chunk: Buffer) => (log += String(chunk)))
  const address = (): string | undefined => /listening on ([\d.:]+)"/.exec(log)?.[1]
  await until('the registry listens', () => address() !== undefined)
  const host = address()!
  return {
    host,
    push: (name, tag, layouts) => push(`http://${host}/v2/${name}`, issue(name, ['pull', 'push']), tag, layouts),
    async stop() {
      child.kill()
      tokens.close().closeAllConnections()
      await closed
    },
  }
}

async function createIssuer(certificateFile: string): Promise<(name: string, actions: string[]) => string> {
  const signingAlgorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }
  const keys = await crypto.subtle.generateKey(signingAlgorithm, true, ['sign', 'verify'])
  const certificate = await X509CertificateGenerator.createSelfSigned({
    name: 'CN=test',
    serialNumber: '01',
    keys,
    signingAlgorithm,
  })
  writeFileSync(certificateFile, certificate.toString('pem'))
  return (name, actions) => {
    const header = { typ: 'JWT', alg: 'ES256', x5c: [certificate.toString('base64')] }
    const exp = Math.floor(Date.now() / 1_000) + 3_600
    const claims = { iss: 'test', aud: 'test', exp, access: [{ type: 'repository', name, actions }] }
    const signed = [header, claims].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
    const key = { key: KeyObject.from(keys.privateKey), dsaEncoding: 'ieee-p1363' } as const
    return `${signed}.${sign('sha256', Buffer.from(signed), key).toString('base64url')}`
  }
}

async function push(base: string, token: string, tag: string, layouts: readonly string[]): Promise<string> {
  const send = async (url: string, body?: Buffer<ArrayBuffer>, type = 'application/octet-stream'): Promise<Headers> => {
    const headers = { authorization: `Bearer ${token}`, 'content-type': type }
    const response = await fetch(url, body ? { method: 'PUT', headers, body } : { method: 'POST', headers })
    if (!response.ok) throw new Error(`${url}: ${await response.text()}`)
    return response.headers
  }
  const manifests: unknown[] = []
  for (const layout of layouts) {
    const blob = (digest: string): Buffer<ArrayBuffer> => readFileSync(join(layout, 'blobs', digest.replace(':', '/')))
    const [manifest] = JSON.parse(readFileSync(join(layout, 'index.json'), 'utf8')).manifests
    const { config, layers } = JSON.parse(String(blob(manifest.digest)))
    for (const { digest } of [config, ...layers])
      await send(`${(await send(`${base}/blobs/uploads/`)).get('location')}&digest=${digest}`, blob(digest))
    await send(`${base}/manifests/${manifest.digest}`, blob(manifest.digest), manifest.mediaType)
    manifests.push(manifest)
  }
  const mediaType = 'application/vnd.oci.image.index.v1+json'
  const index = Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType, manifests }))
  await send(`${base}/manifests/${tag}`, index, mediaType)
  return `sha256:${hash('sha256', index)}`
}
