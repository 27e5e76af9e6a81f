import { failedPrecondition, writePreconditionsOf, type HeaderOf } from '../../../lib/http/index.ts'
import { Semaphore } from '../../../overlay/index.ts'
import { asS3Error, parseDeletion, parseInteger, S3Error, type DeletedObject, type XmlFields } from '../wire/index.ts'
import { Bucket, preconditionFailed } from './bucket.ts'
import type { Call, Reply } from './call.ts'
import { isoTime } from './listing.ts'

/** The concurrency of a batch delete. Concurrent commands share a commit. */
const DELETING_COUNT_MAX = 32

export async function deleteObject(call: Call): Promise<Reply> {
  const header: HeaderOf = (name) => call.headers.get(name)
  const [size, time] = [header('x-amz-if-match-size'), header('x-amz-if-match-last-modified-time')]
  await deleteKey(await Bucket.open(call), { key: call.key, size, time }, header)
  return { status: 204 }
}

export async function deleteObjects(call: Call): Promise<Reply> {
  const bucket = await Bucket.open(call)
  const { objects, isQuiet } = parseDeletion(await call.body.text())
  call.keepAlive()
  const slots = new Semaphore(DELETING_COUNT_MAX)
  let outage: S3Error | undefined
  const deleteOne = async ({ key, etag, ...conditions }: DeletedObject): Promise<XmlFields> => {
    try {
      // Do not wait for an unreachable catalog once per key.
      if (outage) throw outage
      await deleteKey(bucket, { key, ...conditions }, (name) => (name === 'if-match' ? etag : undefined))
      return { Key: key }
    } catch (thrown) {
      const error = asS3Error(thrown)
      if (error.code === 'ServiceUnavailable') outage = error
      return { Key: key, Code: error.code, Message: error.message }
    }
  }
  const results = await Promise.all(objects.map((object) => slots.run(() => deleteOne(object))))
  const Deleted = isQuiet ? [] : results.filter((result) => !('Code' in result))
  return { xml: ['DeleteResult', { Deleted, Error: results.filter((result) => 'Code' in result) }] }
}

/** Deletes a key if it meets the preconditions. A missing key counts as deleted, so that a retry succeeds. */
async function deleteKey(
  bucket: Bucket,
  { key, size, time }: Omit<DeletedObject, 'etag'>,
  header: HeaderOf,
): Promise<void> {
  if ((size ?? time) === undefined && writePreconditionsOf(header).length === 0) {
    await bucket.volume.execute('done', { type: 'delete-key', key })
    return
  }
  if (time !== undefined && Number.isNaN(Date.parse(time)))
    throw new S3Error('InvalidArgument', 'the last modified time must be an HTTP date')
  const current = await bucket.find(key)
  if (!current) return
  const { sizeBytes, version } = current.file.entry
  const failed = failedPrecondition(header, current, 'write')
  if (failed) throw preconditionFailed(failed)
  if (size !== undefined && parseInteger(size, 'the size') !== sizeBytes) throw preconditionFailed('on the size')
  if (time !== undefined && isoTime(Date.parse(time)) !== isoTime(current.modifiedMs))
    throw preconditionFailed('on the last modified time')
  await bucket.volume.execute('done', { type: 'delete-key', key, ifVersion: version })
}
