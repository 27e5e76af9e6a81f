import type { Entry } from '../../protocol/index.ts'
import { parseAcl, S3Error, type XmlFields } from '../wire/index.ts'
import { Bucket } from './bucket.ts'
import type { Call, Reply } from './call.ts'

/**
 * The only ACL is S3's default, which gives the owner full control. File permissions can admit other members besides,
 * as a bucket policy does in S3. Setting the ACL takes those permissions away. Sending it with an upload or a new
 * bucket does not, because some clients do that by default.
 */

const USER_GRANTEE = 'Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"'

/** Implements GetBucketAcl and GetObjectAcl. */
export async function getAcl(call: Call): Promise<Reply> {
  const Owner = ownerField(call, (await entryOf(await Bucket.open(call), call.key)).owner)
  const Grant = { [USER_GRANTEE]: Owner, Permission: 'FULL_CONTROL' }
  return { xml: ['AccessControlPolicy', { Owner, AccessControlList: { Grant } }] }
}

/** Implements PutBucketAcl and PutObjectAcl. */
export async function putAcl(call: Call): Promise<Reply> {
  const bucket = await Bucket.open(call)
  const entry = await entryOf(bucket, call.key)
  const xml = await call.body.text()
  if (!(xml === '' ? call.headers.get('x-amz-acl')?.toLowerCase() === 'private' : grantsOnlyTo(entry.owner, xml)))
    throw new S3Error('NotImplemented', 'only the ACL private can be set; share files with `roost fs acl`')
  await bucket.volume.execute('entry', { type: 'set', place: { path: `/${call.key}` }, mode: entry.mode & ~0o077 })
  return {}
}

export function ownerField({ grid }: Call, member: string): XmlFields {
  return { ID: member, DisplayName: grid.memberName(member) }
}

async function entryOf(bucket: Bucket, key: string): Promise<Pick<Entry, 'owner' | 'mode'>> {
  return key === '' ? bucket.root() : (await bucket.get(key, { isStat: true })).file.entry
}

function grantsOnlyTo(member: string, xml: string): boolean {
  const { owner = member, grants } = parseAcl(xml)
  return (
    owner === member &&
    grants.length > 0 &&
    grants.every(({ id, permission }) => id === member && permission === 'FULL_CONTROL')
  )
}
