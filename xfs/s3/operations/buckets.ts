import { asRoostError } from '../../../overlay/index.ts'
import { S3Error } from '../wire/index.ts'
import { Bucket, credentialsOf } from './bucket.ts'
import type { Call, Reply } from './call.ts'

/** A catalog does not record when its volume was created, but clients require a date. */
const CREATION_DATE = '2000-01-01T00:00:00.000Z'

export async function listBuckets({ grid, account, query }: Call): Promise<Reply> {
  const { volumes } = await grid.volumes.probeAll()
  const names = volumes.filter(
    (name) => (account.volumes?.includes(name) ?? true) && name.startsWith(query.get('prefix') ?? ''),
  )
  const Buckets = { Bucket: names.map((Name) => ({ Name, CreationDate: CREATION_DATE })) }
  return { xml: ['ListAllMyBucketsResult', { Owner: { ID: account.member }, Buckets }] }
}

/** Creates a volume. As in the region us-east-1, it is not an error if the caller owns it already. */
export async function createBucket(call: Call): Promise<Reply> {
  const { grid, bucket } = call
  const member = await credentialsOf(call, bucket)
  const volume = grid.volumes.of(bucket)
  // rclone sends this before every upload, so an existing volume must be quick to find, even with only a grant.
  if (!((volume.wasSeen || member.loan) && (await volume.exists())))
    await grid.makeVolume(bucket, member).catch((thrown: unknown) => {
      if (asRoostError(thrown).code !== 'EEXIST') throw thrown
    })
  if ((await volume.known()).owner === member.id) return { headers: { location: `/${bucket}` } }
  throw new S3Error('BucketAlreadyExists', `volume ${bucket} exists and belongs to another member`)
}

export async function deleteBucket(call: Call): Promise<Reply> {
  const { volume, info } = await Bucket.open(call)
  await volume.execute('done', { type: 'remove-volume', id: info.id, ifEmpty: true })
  return { status: 204 }
}

export async function headBucket(call: Call): Promise<Reply> {
  const { volume } = await Bucket.open(call)
  await volume.query('entry', { type: 'look', place: { path: '/' }, isLink: false })
  return { headers: { 'x-amz-bucket-region': 'us-east-1' } }
}

/** Returns an operation that reports a bucket setting as unset. */
export function emptySetting(root: string): (call: Call) => Promise<Reply> {
  return async (call) => ({ ...(await headBucket(call)), xml: [root, {}] })
}
