import { asRoostError, KeyedMutex } from '../../../overlay/index.ts'
import { VolumeSession } from '../../protocol/index.ts'
import { parseInteger, S3Error } from '../wire/index.ts'
import { ownerField } from './acl.ts'
import { volumeOfBucket } from './bucket-names.ts'
import { Bucket, requireVolumeName } from './bucket.ts'
import type { Call, Reply } from './call.ts'

/** A catalog does not record when its volume was created, but clients require a date. */
const CREATION_DATE = '2000-01-01T00:00:00.000Z'

export async function listBuckets(call: Call): Promise<Reply> {
  const { grid, account, query } = call
  const countMax = query.has('max-buckets') ? parseInteger(query.get('max-buckets'), 'max-buckets', 1) : Infinity
  const { volumes, buckets = [] } = await grid.volumes.probeAll()
  const fullNames = new Map(
    buckets.filter(({ name, volume }) => volumeOfBucket(name) === volume).map(({ name, volume }) => [volume, name]),
  )
  const names = volumes
    .filter((volume) => account.volumes?.includes(volume) ?? true)
    .map((volume) => fullNames.get(volume) ?? volume)
    .filter((name) => name.startsWith(query.get('prefix') ?? '') && name > (query.get('continuation-token') ?? ''))
    .sort()
  const page = names.slice(0, countMax)
  const fields = {
    Owner: ownerField(call, account.member),
    Buckets: { Bucket: page.map((Name) => ({ Name, CreationDate: CREATION_DATE })) },
    Prefix: query.get('prefix'),
    ContinuationToken: names.length > countMax ? page.at(-1) : undefined,
  }
  return { xml: ['ListAllMyBucketsResult', fields] }
}

/** Creates a volume. As in the region us-east-1, it is not an error if the caller owns it already. */
export function createBucket(call: Call): Promise<Reply> {
  return creations.run(call.bucket, () => makeBucket(call))
}

/** Clients send CreateBucket from several threads. The later ones must find a complete volume. */
const creations = new KeyedMutex()

async function makeBucket(call: Call): Promise<Reply> {
  const { grid, bucket } = call
  const name = requireVolumeName(call, bucket)
  const member = await call.account.credentialsFor(name)
  const volume = grid.volumes.of(name)
  let isNew = false
  // rclone sends this before every upload, so an existing volume must be quick to find, even with only a grant.
  if (!((volume.wasSeen || member.loan) && (await volume.exists())))
    try {
      await grid.makeVolume(name, member)
      isNew = true
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'EEXIST') throw thrown
    }
  if ((await volume.known()).owner !== member.id)
    throw new S3Error('BucketAlreadyExists', `volume ${name} exists and belongs to another member`)
  if (name !== bucket) await recordName(new VolumeSession(volume, member, grid.host), bucket, isNew)
  return { headers: { location: `/${bucket}` } }
}

/** Stores a bucket's full name in its volume. An empty volume without one is taken for an interrupted attempt. */
async function recordName(volume: VolumeSession, bucket: string, isNew: boolean): Promise<void> {
  const { id, inodesCount, bucket: recorded } = await volume.info()
  if (recorded === bucket) return
  if (recorded !== undefined || inodesCount > 1)
    throw new S3Error(
      'BucketAlreadyExists',
      `bucket ${bucket} needs volume ${volume.name}, which is in use; choose another name`,
    )
  try {
    await volume.execute('done', { type: 'set-policy', bucket })
  } catch (thrown) {
    if (isNew) await volume.execute('done', { type: 'remove-volume', id, ifEmpty: true })
    throw thrown
  }
}

export async function deleteBucket(call: Call): Promise<Reply> {
  const { volume, info } = await Bucket.open(call)
  await volume.execute('trashed-volumes', { type: 'trash-volume', id: info.id, ifEmpty: true })
  return { status: 204 }
}

export async function headBucket(call: Call): Promise<Reply> {
  await (await Bucket.open(call)).root()
  return { headers: { 'x-amz-bucket-region': 'us-east-1' } }
}

/** Returns an operation that reports a bucket setting as unset. */
export function emptySetting(root: string): (call: Call) => Promise<Reply> {
  return async (call) => ({ ...(await headBucket(call)), xml: [root, {}] })
}
