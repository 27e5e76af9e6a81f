import { buffer } from 'node:stream/consumers'
import { parseXml } from '@rgrove/parse-xml'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { pick, seededRng } from '../../../overlay/index.ts'
import { operationOf } from '../../../xfs/s3/operations/index.ts'
import { createHasher } from '../../../xfs/s3/wire/checksums.ts'
import {
  authenticate,
  Body,
  combineChecksums,
  parseCompletion,
  parseCopySource,
  parseDeletion,
  parseRequest,
  S3Error,
  toXml,
} from '../../../xfs/s3/wire/index.ts'
import { splitAt } from '../../../xfs/s3/wire/request.ts'
import { mutateText } from '../../fuzz/mutate-text.ts'
import { SEED, sweep } from '../../support/seed.ts'

/** The signed requests are Amazon's examples for Signature Version 4, with its example key. */
const KEY = { secret: 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY' }
const CREDENTIAL = 'AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request'
const SIGNED_MS = Date.parse('2013-05-24')
const PRESIGNED = `GET /test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=${encodeURIComponent(CREDENTIAL)}&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404
host:examplebucket.s3.amazonaws.com`
const CHUNKED = `PUT /examplebucket/chunkObject.txt
host:s3.amazonaws.com
content-encoding:aws-chunked
x-amz-content-sha256:STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER
x-amz-date:20130524T000000Z
x-amz-decoded-content-length:66560
x-amz-storage-class:REDUCED_REDUNDANCY
x-amz-trailer:x-amz-checksum-crc32c
authorization:AWS4-HMAC-SHA256 Credential=${CREDENTIAL},SignedHeaders=content-encoding;host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length;x-amz-storage-class;x-amz-trailer,Signature=106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e`
const CHUNKS = [
  '10000;chunk-signature=b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2',
  'a'.repeat(65_536),
  '400;chunk-signature=1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7',
  'a'.repeat(1_024),
  '0;chunk-signature=2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992',
  'x-amz-checksum-crc32c:sOO8/Q==',
  'x-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435',
  '\r\n',
].join('\r\n')

function parse(head: string) {
  const [line = '', ...headers] = head.split('\n')
  return parseRequest(
    ...splitAt(line, ' '),
    headers.flatMap((header) => splitAt(header, ':')),
  )
}

async function* inPieces(text: string, length: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < text.length; at += length) yield Buffer.from(text.slice(at, at + length), 'latin1')
}

async function receive(head: string, body = '', laterMs = 0): Promise<string> {
  const request = parse(head)
  const { verifyChunk } = authenticate(request, () => KEY, SIGNED_MS + laterMs)
  return new Body(inPieces(body, 61), request.headers, verifyChunk).text()
}

test('accepts a presigned URL, and signed chunks with a signed trailer', async () => {
  expect(await receive(PRESIGNED, '', 86_400_000)).toBe('')
  expect(await receive(CHUNKED, CHUNKS)).toBe('a'.repeat(66_560))
})

test.each<[string, string, ...Parameters<typeof receive>]>([
  ['an expired URL', 'AccessDenied', PRESIGNED, '', 86_400_001],
  ['another method', 'SignatureDoesNotMatch', PRESIGNED.replace('GET', 'PUT')],
  ['another path', 'SignatureDoesNotMatch', PRESIGNED.replace('test', 'other')],
  ['an added parameter', 'SignatureDoesNotMatch', PRESIGNED.replace('?', '?uploads&')],
  ['an added header', 'AccessDenied', `${PRESIGNED}\nx-amz-copy-source:a/b`],
  ['an old request', 'RequestTimeTooSkewed', CHUNKED, CHUNKS, 901_000],
  ['a changed chunk', 'SignatureDoesNotMatch', CHUNKED, CHUNKS.replace('aaaa', 'aaab')],
  ['a changed trailer', 'SignatureDoesNotMatch', CHUNKED, CHUNKS.replace('sOO8', 'sOO9')],
  ['a missing trailer', 'MalformedTrailerError', CHUNKED, CHUNKS.slice(0, CHUNKS.indexOf('x-amz'))],
  ['a missing chunk', 'IncompleteBody', CHUNKED, CHUNKS.slice(0, CHUNKS.indexOf('400;'))],
])('refuses %s with %s', async (_what, code, ...request) => {
  await expect(receive(...request)).rejects.toMatchObject({ code })
})

test('refuses chunks in a request that declares a plain payload', async () => {
  const { headers } = parse('PUT /a/b\ncontent-encoding:aws-chunked\nx-amz-decoded-content-length:1')
  const body = new Body(inPieces('1\r\na\r\n0\r\n\r\n', 4), headers)
  await expect(body.text()).rejects.toMatchObject({ code: 'IncompleteBody' })
})

test.each([
  ['crc32', 'cbf43926'],
  ['crc32c', 'e3069283'],
  ['crc64nvme', 'ae8b14860a799888'],
] as const)('%s has its check value, and the CRCs of parts combine to that of the whole', (algorithm, check) => {
  const crcOf = (...parts: Uint8Array[]): Buffer => {
    const hasher = createHasher(algorithm)
    for (const part of parts) hasher.update(part)
    return hasher.digest()
  }
  expect(crcOf(Buffer.from('123456789')).toString('hex')).toBe(check)
  const combines = fc.property(fc.array(fc.uint8Array({ maxLength: 70, size: 'max' })), (parts) => {
    const whole = crcOf(Buffer.concat(parts))
    const values = parts.map((part) => ({ value: crcOf(part).toString('base64'), sizeBytes: part.length }))
    expect(crcOf(...parts)).toEqual(whole)
    expect(combineChecksums({ algorithm, isFullObject: true }, values).value).toBe(whole.toString('base64'))
  })
  fc.assert(combines, { seed: SEED })
})

test('a key survives a round trip through XML', () => {
  const key = ' <a b="c">&amp;]]>\r\n\té😀 '
  const xml = toXml('Delete', { Object: [{ Key: key }] })
  expect(parseXml(xml).text).toBe(key)
  expect(parseDeletion(xml).objects).toEqual([{ key }])
})

test.each([
  ['deep nesting', `<Delete>${'<a>'.repeat(7_000)}${'</a>'.repeat(7_000)}</Delete>`],
  ['entities', '<!DOCTYPE a [<!ENTITY b "c">]><Delete><Object><Key>&b;</Key></Object></Delete>'],
  ['too many keys', `<Delete>${'<Object><Key>a</Key></Object>'.repeat(1_001)}</Delete>`],
])('refuses XML with %s', (_what, xml) => {
  expect(() => parseDeletion(xml)).toThrow(expect.objectContaining({ code: 'MalformedXML' }))
})

describe('fuzzing yields a result or an S3 error', () => {
  const { headers } = parse(
    'PUT /\nx-amz-content-sha256:STREAMING-UNSIGNED-PAYLOAD-TRAILER\nx-amz-trailer:x-amz-checksum-crc32',
  )
  test.each<[string, (text: string) => unknown, string[]]>([
    ['signatures', receive, [PRESIGNED, CHUNKED, 'GET /a/b?AWSAccessKeyId=A&Expires=1369353700&Signature=x%3D']],
    ['operations', (text) => operationOf(parse(text)), ['PUT /a/%C3%A9?partNumber=1&uploadId=2\nx-amz-acl:private']],
    ['copy sources', parseCopySource, ['/a/b%20c?versionId=null']],
    [
      'chunks',
      async (text) => expect(String(await buffer(new Body(inPieces(text, 7), headers).read()))).toBe('123456789'),
      ['4\r\n1234\r\n5\r\n56789\r\n0\r\nx-amz-checksum-crc32:y/Q5Jg==\r\n\r\n'],
    ],
    [
      'deletions',
      parseDeletion,
      [toXml('Delete', { Quiet: true, Object: [{ Key: 'a&b' }, { Key: 'c', ETag: '"1"' }] })],
    ],
    [
      'completions',
      parseCompletion,
      [
        toXml('CompleteMultipartUpload', {
          Part: [1, 2].map((PartNumber) => ({ PartNumber, ETag: '"a"', ChecksumCRC32: 'y/Q5Jg==' })),
        }),
      ],
    ],
  ])('%s', { timeout: 600_000 }, async (_name, read, examples) => {
    const rng = seededRng(SEED)
    const seeds = examples.map((text) => Buffer.from(text))
    const outcomes = new Set<string>()
    for (let left = sweep(1_000, 50_000); left > 0; left--) {
      const text = Buffer.from(mutateText(pick(seeds, rng)!, rng, seeds).subarray(0, 16_384)).toString('latin1')
      try {
        await read(text)
        outcomes.add('accepted')
      } catch (cause) {
        if (!(cause instanceof S3Error)) throw new Error(`failed on ${JSON.stringify(text)}`, { cause })
        outcomes.add('refused')
      }
    }
    expect(outcomes).toEqual(new Set(['accepted', 'refused']))
  })
})
