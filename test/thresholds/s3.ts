import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { Semaphore } from '../../overlay/index.ts'
import { sendS3, type RawS3Request } from '../support/s3.ts'
import type { Site } from './site.ts'

/** S3's smallest part. Larger items are uploaded in parts of this size. */
const PART_BYTES = 5 * 1024 ** 2
const REQUESTS_COUNT = 16

type Send = (request: RawS3Request) => Promise<{ body: Buffer; etag: string | undefined }>

/** Uploads, lists and reads the items through a gateway, and reads them as files on another machine. */
export async function throughS3(site: Site, count: number): Promise<void> {
  await site.sh(`n1 fs create $V --shared; n1 fs s3 serve --port 0`)
  const credentials = await site.machines[0]!.json('fs', 's3', 'key')
  const send: Send = async (request) => {
    const response = await sendS3(credentials, { ...request, path: `/${site.volume}/${request.path}` })
    const body = await buffer(response)
    if (response.statusCode !== 200) throw new Error(`${request.path}: status ${response.statusCode}: ${body}`)
    return { body, etag: response.headers.etag }
  }
  const keys = Array.from({ length: count }, (_, at) => `out/${at + 1}`)
  const copy = async (path: string): Promise<void> => {
    const data = readFileSync(join(site.folder, '..', path))
    await (data.length < PART_BYTES ? send({ method: 'PUT', path, body: data }) : putInParts(send, path, data))
    assert.ok((await send({ path })).body.equals(data), `${path} differs`)
  }
  const semaphore = new Semaphore(REQUESTS_COUNT)
  await Promise.all(keys.map((key) => semaphore.run(() => copy(key))))
  assert.deepEqual(await listKeys(send), keys.toSorted())
  await site.sh('n1 fs s3 stop; n2 fs get -r $V:/out .; diff -rq ../out out')
}

async function putInParts(send: Send, path: string, data: Buffer): Promise<void> {
  const [uploadId = ''] = textsOf('UploadId', await send({ method: 'POST', path, query: { uploads: '' } }))
  const parts: string[] = []
  for (let from = 0; from < data.length; from += PART_BYTES) {
    const query = { uploadId, partNumber: String(parts.length + 1) }
    const { etag } = await send({ method: 'PUT', path, query, body: data.subarray(from, from + PART_BYTES) })
    parts.push(`<Part><PartNumber>${query.partNumber}</PartNumber><ETag>${etag}</ETag></Part>`)
  }
  const body = `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`
  await send({ method: 'POST', path, query: { uploadId }, body })
}

async function listKeys(send: Send, token?: string): Promise<string[]> {
  const page = await send({ path: '', query: { 'list-type': '2', ...(token && { 'continuation-token': token }) } })
  const [next] = textsOf('NextContinuationToken', page)
  return [...textsOf('Key', page), ...(next ? await listKeys(send, next) : [])]
}

function textsOf(tag: string, { body }: { readonly body: Buffer }): string[] {
  return String(body).match(new RegExp(`(?<=<${tag}>)[^<]*`, 'g')) ?? []
}
