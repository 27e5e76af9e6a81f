import type { ChildProcess } from 'node:child_process'
import { hash } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { pick, seededRng } from '../../../overlay/index.ts'
import { volumeOfBucket } from '../../../xfs/s3/operations/bucket-names.ts'
import { mutateText } from '../../fuzz/mutate-text.ts'
import { Machine } from '../../support/machine.ts'
import { loopbackOf, sendRaw } from '../../support/raw-http.ts'
import { percentEncode, sendS3, type RawS3Request, type S3Credentials } from '../../support/s3.ts'
import { SEED, sweep } from '../../support/seed.ts'

/** Access keys, restarts and malformed requests, with a real daemon. */

const [machine, guest] = [new Machine(), new Machine()]
const s3 = (...words: string[]) => machine.json('fs', 's3', ...words)
let daemon: ChildProcess
let owner: S3Credentials

/** Returns the error code, or else the body. */
async function ask(
  key: S3Credentials,
  method: string,
  path: string,
  more: Partial<RawS3Request> = {},
): Promise<string> {
  const body = await text(await sendS3(key, { method, path, ...more }))
  return /<Code>(\w+)/.exec(body)?.[1] ?? body
}

async function startUpload(path: string, headers = {}): Promise<string> {
  return /<UploadId>(\w+)/.exec(await ask(owner, 'POST', path, { query: { uploads: '' }, headers }))![1]!
}

const completionOf = (part: string): string =>
  `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${hash('md5', part)}</ETag></Part></CompleteMultipartUpload>`

beforeAll(async () => {
  for (const name of ['ROOST_DATA', 'ROOST_PORT', 'ROOST_API_PORT']) delete guest.env[name]
  guest.env['ROOST_SHARED_DIR'] = machine.env['ROOST_SHARED_DIR'] = machine.home
  daemon = await machine.up()
  await Promise.all([machine.json('fs', 'mk', 'secret', '--encrypted'), s3('serve', '--port', '0')])
  owner = await s3('key')
  await ask(owner, 'PUT', '/home')
  await ask(owner, 'PUT', '/home/a', { body: 'text' })
}, 120_000)
afterAll(async () => {
  guest.env['ROOST_DATA'] = join(guest.home, 'data')
  await Promise.all([machine.end(), guest.end()])
})

test('a key keeps its limits when it is rotated, and stops working when it is revoked', async () => {
  const first = await s3('key', 'backup', '--read-only', '--volume', 'home')
  const second = await s3('key', 'backup', '--rotate')
  expect(await ask(first, 'GET', '/home/a')).toBe('InvalidAccessKeyId')
  expect(await ask({ ...second, secretAccessKey: first.secretAccessKey }, 'GET', '/home/a')).toBe(
    'SignatureDoesNotMatch',
  )
  expect(await ask(second, 'GET', '/home/a')).toBe('text')
  expect(await ask(second, 'DELETE', '/home/a')).toBe('AccessDenied')
  expect(await ask(second, 'GET', '/secret')).toBe('AccessDenied')
  await s3('revoke', 'backup')
  expect(await ask(second, 'GET', '/home/a')).toBe('InvalidAccessKeyId')
})

test('a long bucket name is listed in full, and never reaches a volume that holds something else', async () => {
  const [bucket, taken] = [`lab.${'a'.repeat(59)}`, 'lab.taken']
  expect(await Promise.all([1, 2].map(() => ask(owner, 'PUT', `/${bucket}`)))).toEqual(['', ''])
  await ask(owner, 'PUT', `/${bucket}/a`, { body: 'long' })
  expect(await ask(owner, 'GET', '/', { query: { 'max-buckets': '1', 'continuation-token': 'home' } })).toContain(
    `<Name>${bucket}<`,
  )
  expect((await machine.run('fs', 'ls')).stdout).toContain(`${volumeOfBucket(bucket)}: (s3://${bucket})`)
  expect((await machine.run('fs', 'cat', `${volumeOfBucket(bucket)}:/a`)).stdout).toBe('long')
  for (const path of ['', '/a']) await ask(owner, 'PUT', `/${volumeOfBucket(taken)}${path}`)
  expect(await ask(owner, 'PUT', `/${taken}`)).toBe('BucketAlreadyExists')
  expect(await ask(owner, 'GET', `/${taken}/a`)).toBe('NoSuchBucket')
})

test('a copy is no more open than its original, also if it is made in parts', async () => {
  const modeOf = async (key: string): Promise<string> =>
    (await machine.json('fs', 'stat', `home:/${key}`)).mode.toString(8)
  const from = (key: string) => ({ headers: { 'x-amz-copy-source': `/home/${key}` } })
  for (const key of ['closed', 'hidden/file']) await ask(owner, 'PUT', `/home/${key}`, { body: 'text' })
  await machine.json('fs', 'chmod', '600', 'home:/closed')
  await machine.json('fs', 'chmod', '700', 'home:/hidden')
  for (const [source, copy, mode] of [
    ['a', 'copies/open', '644'],
    ['closed', 'copies/closed', '600'],
    ['hidden/file', 'moved/here/file', '644'],
    ['closed', 'copies/open', '600'],
  ] as const) {
    expect(await ask(owner, 'PUT', `/home/${copy}`, from(source))).toContain('CopyObjectResult')
    expect([copy, await modeOf(copy)]).toEqual([copy, mode])
  }
  expect([await modeOf('moved'), await modeOf('moved/here')]).toEqual(['755', '700'])
  const uploadId = await startUpload('/home/copies/parts')
  await ask(owner, 'PUT', '/home/copies/parts', { ...from('closed'), query: { uploadId, partNumber: '1' } })
  await ask(owner, 'POST', '/home/copies/parts', { query: { uploadId }, body: completionOf('text') })
  expect(await modeOf('copies/parts')).toBe('600')
})

test('new contents do not get both the old size and the old time', async () => {
  const timeAfter = async (body: string): Promise<unknown> => {
    await ask(owner, 'PUT', '/home/edited', { body, headers: { 'x-amz-meta-mtime': '1000.5' } })
    return (await machine.json('fs', 'stat', 'home:/edited')).modifiedMs
  }
  expect([await timeAfter('0.1'), await timeAfter('0.1')]).toEqual([1_000_500, 1_000_500])
  expect(await timeAfter('0.5')).toBeGreaterThan(1_000_500)
})

test('ignores an unknown expectation', async () => {
  const request = 'GET / HTTP/1.1\r\nhost: a\r\nexpect: other\r\nconnection: close\r\n\r\n'
  expect(await sendRaw(loopbackOf(owner.endpoint), request)).toContain('<Code>AccessDenied')
})

test("a guest's key has the guest's rights, and ends with their membership", async () => {
  await machine.json('node', 'guests', 'on')
  await guest.json('join', (await machine.json('invite')).ticket, '--via', userInfo().username)
  const key = await guest.json('fs', 's3', 'key')
  for (const path of ['/home', '/home/a']) expect(await ask(key, 'GET', path)).toBe('AccessDenied')
  for (const root of ['home:/', 'secret:/']) await machine.json('fs', 'chmod', '755', root)
  expect(await ask(key, 'GET', '/home/a')).toBe('text')
  expect(await ask(key, 'PUT', '/home/b')).toBe('AccessDenied')
  expect(await ask(key, 'GET', '/secret')).toBe('AccessDenied')
  await machine.ask('/xfs/volumes/home/changes', { type: 'make-directory', path: '/open', mode: 0o777 })
  expect(await ask(key, 'PUT', '/home/open/b', { body: 'b' })).toBe('')
  expect(await machine.ask('/xfs/volumes/home/entry?path=/open/b')).toMatchObject({ owner: key.member })
  const headers = { 'x-amz-acl': 'private' }
  await ask(owner, 'PUT', '/home/at-once', { headers })
  await ask(owner, 'PUT', '/home/later')
  await ask(owner, 'PUT', '/home/later', { headers, query: { acl: '' } })
  const uploadId = await startUpload('/home/in-parts', headers)
  await ask(owner, 'PUT', '/home/in-parts', { query: { uploadId, partNumber: '1' }, body: 'x' })
  await ask(owner, 'POST', '/home/in-parts', { query: { uploadId }, body: completionOf('x') })
  await ask(owner, 'PUT', '/home/copied', { headers: { ...headers, 'x-amz-copy-source': '/home/a' } })
  for (const [name, text] of Object.entries({ 'at-once': '', 'in-parts': 'x', copied: 'text', later: 'AccessDenied' }))
    expect(await ask(key, 'GET', `/home/${name}`)).toBe(text)
  expect(await ask(key, 'PUT', '/home/a', { headers, query: { acl: '' } })).toBe('AccessDenied')
  expect(await ask(owner, 'PUT', '/home', { headers })).toBe('')
  expect((await guest.run('fs', 's3', 'revoke', owner.accessKeyId)).stderr).toContain('no access key')
  await machine.json('node', 'guests', 'off')
  expect(await ask(key, 'GET', '/home/a')).toBe('AccessDenied')
  await machine.json('node', 'guests', 'on')
  expect(await ask(key, 'GET', '/home/a')).toBe('text')
  await machine.ask('/vo/revocations', { targets: [key.member] })
  expect(await ask(key, 'GET', '/home/a')).toBe('AccessDenied')
})

test('an upload to an encrypted volume continues after the daemon is killed, and leaves no plain digest', async () => {
  const uploadId = await startUpload('/secret/big')
  await ask(owner, 'PUT', '/secret/big', { query: { uploadId, partNumber: '1' }, body: 'part' })
  const files = readdirSync(machine.dataDir, { recursive: true }).map((name) => join(machine.dataDir, String(name)))
  await machine.kill(daemon)
  const stored = Buffer.concat(
    files.filter((file) => statSync(file, { throwIfNoEntry: false })?.isFile()).map((file) => readFileSync(file)),
  )
  expect(['text', 'part'].map((body) => stored.includes(hash('md5', body)))).toEqual([true, false])
  daemon = await machine.up()
  await ask(owner, 'POST', '/secret/big', { query: { uploadId }, body: completionOf('part') })
  expect(await ask(owner, 'GET', '/secret/big')).toBe('part')
})

test('mutated requests with valid signatures never cause an internal error', { timeout: 600_000 }, async () => {
  const uploadId = await startUpload('/home/f')
  const copy = { 'x-amz-copy-source': '/home/a' }
  const examples: RawS3Request[] = [
    { path: 'a', query: { 'response-content-type': 'a/b' }, headers: { range: 'bytes=1-2', 'if-match': '*' } },
    {
      path: '',
      query: { 'list-type': '2', prefix: 'd/', delimiter: '/', 'max-keys': '2', 'continuation-token': 'ZA' },
    },
    { path: '', query: { marker: 'd/e', 'encoding-type': 'url' } },
    { path: '', query: { uploads: '', 'key-marker': 'a', 'upload-id-marker': '1' } },
    { path: 'f', query: { uploadId, 'part-number-marker': '0', 'max-parts': '1' } },
    {
      method: 'PUT',
      path: 'd/e',
      headers: { 'x-amz-meta-mtime': '1.5', 'content-md5': hash('md5', 'x', 'base64') },
      body: 'x',
    },
    { method: 'PUT', path: 'd/c', headers: { ...copy, 'x-amz-checksum-algorithm': 'SHA1' } },
    {
      method: 'PUT',
      path: 'f',
      query: { uploadId, partNumber: '1' },
      headers: { ...copy, 'x-amz-copy-source-range': 'bytes=0-1' },
    },
    { method: 'POST', path: 'f', query: { uploadId }, body: completionOf('other') },
    { method: 'POST', path: '', query: { delete: '' }, body: '<Delete><Object><Key>d/e</Key></Object></Delete>' },
  ]
  const rng = seededRng(SEED)
  const mutate = (value: string): string =>
    value === '' || rng.below(3) > 0
      ? value
      : String(Buffer.from(mutateText(Buffer.from(value), rng, [Buffer.from('../é/')]).subarray(0, 1_100)))
  // Looking for a volume that does not exist takes seconds.
  const asHeader = (value: string): string =>
    (value === '/home/a' ? `/home/${mutate('a')}` : mutate(value)).replace(/[^ -~]/g, '')
  const each = (fields = {}, change = mutate) =>
    Object.fromEntries(Object.entries<string>(fields).map(([name, value]) => [name, change(value)]))
  const codes = new Set<string>()
  for (let left = sweep(300, 10_000); left > 0; left--) {
    const { method = 'GET', path, query, headers, body = '' } = pick(examples, rng)!
    const request = {
      path: `/home/${percentEncode(mutate(path))}`,
      query: each(query),
      headers: each(headers, asHeader),
      body: mutate(String(body)),
    }
    const code = await ask(owner, method, request.path, request).catch((error: unknown) => {
      // The server closes a used connection if the headers are too large.
      if (new URLSearchParams(request.query).toString().length + request.path.length < 12_000) throw error
      return ''
    })
    expect(['InternalError', 'SignatureDoesNotMatch'], JSON.stringify(request)).not.toContain(code)
    codes.add(code)
  }
  expect([...codes]).toEqual(expect.arrayContaining(['BadDigest', 'InvalidArgument', 'MalformedXML', 'NoSuchUpload']))
  expect(await sendRaw(loopbackOf(owner.endpoint), 'not HTTP\r\n\r\n')).toContain('<Code>InvalidRequest')
  expect(machine.uncaught).toEqual([])
})

test('keeps serving if a new port is taken, and prints no key once it is stopped', async () => {
  const { port } = new URL((await machine.ask('/status')).api)
  expect((await machine.run('fs', 's3', 'serve', '--port', port)).stderr).toContain('already in use')
  expect(await ask(owner, 'GET', '/secret/big')).toBe('part')
  await s3('stop')
  await expect(ask(owner, 'GET', '/')).rejects.toMatchObject({ code: 'ECONNREFUSED' })
  expect(await machine.run('fs', 's3', 'key')).toMatchObject({
    stdout: '',
    stderr: expect.stringContaining('not running'),
  })
})
