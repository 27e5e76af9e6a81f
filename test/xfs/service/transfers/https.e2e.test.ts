import 'reflect-metadata'
import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import * as x509 from '@peculiar/x509'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { copy } from '../../../../xfs/commands/copy.ts'
import { makeVolume } from '../../../../xfs/commands/volumes.ts'
import { LiveGrid } from '../../../support/live-grid.ts'

/** HTTPS transfers by a real daemon that is configured to trust two test certificates. */

const HOST = '127.0.0.1'
const home = mkdtempSync(join(tmpdir(), 'roost-https-'))
const large = randomBytes(2 * 1_048_576 + 7)
const [trusted, ofAnother, unknown] = await Promise.all([identityOf(HOST), identityOf('127.0.0.2'), identityOf(HOST)])
let grid: LiveGrid
beforeAll(async () => {
  const authorities = join(home, 'authorities.pem')
  writeFileSync(authorities, `${trusted.cert}\n${ofAnother.cert}\n`)
  vi.stubEnv('NODE_EXTRA_CA_CERTS', authorities)
  grid = await LiveGrid.start(1, () => {})
  await grid.command(1, (context) => makeVolume(context, 'home', {}))
  await grid.fetchOf(1)('/xfs/files/home/large', { method: 'PUT', body: large })
})
afterAll(async () => {
  vi.unstubAllEnvs()
  await grid.end()
  rmSync(home, { recursive: true, force: true })
})

const cp = (from: string, to: string): Promise<unknown> => grid.command(1, (context) => copy(context, [from], to, {}))

test('uploads to and downloads from a server with a trusted certificate', async () => {
  const { url, asked } = await serve(trusted)
  await cp('home:/large', url)
  await cp(url, 'home:/back')
  expect(large.equals(await (await grid.fetchOf(1)('/xfs/files/home/back')).bytes())).toBe(true)
  expect(asked).toEqual(['PUT', 'GET'])
})

test.each([
  ['that is not trusted', unknown, 'self-signed certificate'],
  ['for another host', ofAnother, 'does not match'],
])('sends no request to a server with a certificate %s, and gives a hint', async (_what, identity, why) => {
  const { url, asked } = await serve(identity)
  const refused = {
    code: 'TRANSFER_FAILED',
    message: expect.stringMatching(`${url}: the server's certificate is not trusted: .*${why}`),
    hint: expect.stringContaining('NODE_EXTRA_CA_CERTS'),
  }
  await expect(cp('home:/large', url)).rejects.toMatchObject(refused)
  await expect(cp(url, 'home:/never')).rejects.toMatchObject(refused)
  expect(asked).toEqual([])
})

interface Identity {
  readonly key: string
  readonly cert: string
}

/** Generates a key and a self-signed certificate for an IP address. */
async function identityOf(address: string): Promise<Identity> {
  const { privateKey, publicKey } = generateKeyPairSync('ed25519')
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ CN: [randomBytes(8).toString('hex')] }],
    signingAlgorithm: { name: 'Ed25519' },
    keys: {
      privateKey: privateKey.toCryptoKey('Ed25519', false, ['sign']),
      publicKey: publicKey.toCryptoKey('Ed25519', true, ['verify']),
    },
    extensions: [new x509.SubjectAlternativeNameExtension([{ type: 'ip', value: address }])],
  })
  return { key: String(privateKey.export({ type: 'pkcs8', format: 'pem' })), cert: certificate.toString('pem') }
}

/** Starts a server that stores one file until the test ends. Returns its URL and the methods of its requests. */
async function serve(identity: Identity): Promise<{ url: string; asked: string[] }> {
  const asked: string[] = []
  let file: Buffer | undefined
  const server = createServer(identity, async (request, response) => {
    asked.push(request.method!)
    if (request.method === 'PUT') file = await buffer(request)
    response.end(request.method === 'GET' ? file : undefined)
  })
  await new Promise<void>((resolve) => server.listen(0, HOST, resolve))
  onTestFinished(() => {
    server.closeAllConnections()
    server.close()
  })
  return { url: `https://${HOST}:${(server.address() as AddressInfo).port}/file`, asked }
}
