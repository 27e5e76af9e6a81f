import { text } from 'node:stream/consumers'
import { pick } from '../../../overlay/index.ts'
import { sendS3, type RawS3Request, type S3Credentials } from '../../support/s3.ts'
import { isOk } from '../history.ts'
import { PORTS, VOLUME, type Member } from '../member.ts'
import { contentOf, FILES, VersionedFiles } from '../versions.ts'
import type { Context, Workload } from '../workload.ts'

/** Two members put objects through their own gateways, whole or as multipart uploads, and get each other's. */
export async function s3(context: Context): Promise<Workload> {
  const { admin, members } = context.grid
  const users = members.slice(-2)
  const credentials = new Map<Member, S3Credentials>()
  for (const member of users) {
    const { endpoint } = await member.call('PUT', '/xfs/s3', { port: PORTS.s3 })
    credentials.set(member, { ...(await member.call('POST', '/xfs/s3/keys', { name: 'test' })), endpoint })
  }

  async function send(member: Member, key: string, request: Omit<RawS3Request, 'path'> = {}) {
    const connection = member.connectionTo(PORTS.s3)
    const response = await sendS3(credentials.get(member)!, { ...request, path: `/${VOLUME}/${key}`, connection })
    const body = await text(response)
    if (!request.method && body.includes('<Code>NoSuchKey<')) return {}
    // The completion of an upload can fail after its status line.
    if (response.statusCode !== 200 || body.includes('<Error>')) throw new Error(`${response.statusCode} ${body}`)
    return { body, etag: response.headers.etag }
  }

  async function write(member: Member, key: string, version: number): Promise<unknown> {
    const body = contentOf(key, version)
    if (version % 3 !== 0) return send(member, key, { method: 'PUT', body })
    const created = await send(member, key, { method: 'POST', query: { uploads: '' } })
    const uploadId = /<UploadId>(.*?)</.exec(created.body!)![1]!
    const { etag } = await send(member, key, { method: 'PUT', query: { uploadId, partNumber: '1' }, body })
    const parts = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`
    return send(member, key, { method: 'POST', query: { uploadId }, body: parts })
  }

  const versions = new VersionedFiles(context, 's3', {
    write,
    read: async (member, key) => (await send(member, key)).body,
  })
  const keyOf = ({ name }: Member): string => `object-${name}`
  return {
    clients: users.map((member) => ({
      member,
      pauseMs: 3_000,
      step: async (turn, rng) =>
        (await versions.write(member, keyOf(member), turn)) &&
        isOk(await versions.read(member, keyOf(pick(users, rng)!))),
    })),
    check: () => versions.check(users),
    plant: () => admin.request('DELETE', `${FILES}/${keyOf(users[0]!)}`),
  }
}
