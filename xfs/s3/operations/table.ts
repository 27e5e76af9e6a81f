import { S3Error, type S3Request } from '../wire/index.ts'
import { getAcl, putAcl } from './acl.ts'
import { getObjectAttributes } from './attributes.ts'
import { createBucket, deleteBucket, emptySetting, headBucket, listBuckets } from './buckets.ts'
import type { Call, Reply } from './call.ts'
import { completeMultipartUpload } from './completion.ts'
import { deleteObject, deleteObjects } from './deletion.ts'
import { listObjects, listObjectVersions } from './listing.ts'
import {
  abortMultipartUpload,
  createMultipartUpload,
  listMultipartUploads,
  listParts,
  uploadPart,
} from './multipart.ts'
import { getObject, getObjectTagging, putObject } from './objects.ts'

type Operation = (call: Call) => Promise<Reply>

/** The operations, by method, resource and sorted subresources. */
const OPERATIONS: Readonly<Record<string, Operation>> = {
  'GET /': listBuckets,
  'GET /BUCKET': listObjects,
  'HEAD /BUCKET': headBucket,
  'PUT /BUCKET': createBucket,
  'DELETE /BUCKET': deleteBucket,
  'GET /BUCKET?location': emptySetting('LocationConstraint'),
  'GET /BUCKET?versioning': emptySetting('VersioningConfiguration'),
  'GET /BUCKET?versions': listObjectVersions,
  'GET /BUCKET?acl': getAcl,
  'PUT /BUCKET?acl': putAcl,
  'GET /BUCKET?uploads': listMultipartUploads,
  'POST /BUCKET?delete': deleteObjects,
  'GET /BUCKET/KEY': getObject,
  'HEAD /BUCKET/KEY': getObject,
  'PUT /BUCKET/KEY': putObject,
  'DELETE /BUCKET/KEY': deleteObject,
  'GET /BUCKET/KEY?partNumber': getObject,
  'HEAD /BUCKET/KEY?partNumber': getObject,
  'GET /BUCKET/KEY?attributes': getObjectAttributes,
  'GET /BUCKET/KEY?acl': getAcl,
  'PUT /BUCKET/KEY?acl': putAcl,
  'GET /BUCKET/KEY?tagging': getObjectTagging,
  'POST /BUCKET/KEY?uploads': createMultipartUpload,
  'PUT /BUCKET/KEY?partNumber&uploadId': uploadPart,
  'GET /BUCKET/KEY?uploadId': listParts,
  'POST /BUCKET/KEY?uploadId': completeMultipartUpload,
  'DELETE /BUCKET/KEY?uploadId': abortMultipartUpload,
}

/**
 * The parameters that do not select an operation. Any other counts as a subresource, so that an unknown request such as
 * `DELETE /BUCKET?cors` is never taken for a known one.
 */
const ARGUMENT =
  /^(x-|response-|content-|max-)|marker$|^(prefix|delimiter|list-type|encoding-type|fetch-owner|start-after|continuation-token|AWSAccessKeyId|Expires|Signature)$/i

/** Headers that ask for a guarantee that the gateway cannot give. */
const UNSUPPORTED_HEADER =
  /^x-amz-((copy-source-)?server-side-encryption|(bucket-)?object-lock-|grant-|tagging$|acl$|storage-class$|website-|write-offset-|if-match-)|^content-range$/
/** The exceptions, by name and by value. */
const DELETE_CONDITION = /^x-amz-if-match-(size|last-modified-time)$/
const SUPPORTED_VALUE = /^(|false|private|bucket-owner-full-control|STANDARD)$/i

const KEY_BYTES_MAX = 1_024
/** The limit on keys and parameters in reads. A file that was not written through S3 can have a longer key. */
const PATH_CHARS_MAX = 6_000

/** Returns the operation that a request asks for. Throws `NotImplemented` if it asks for anything unsupported. */
export function operationOf({ method, bucket, key, query, headers }: S3Request): Operation {
  // An object has a single version, whose id is `null`.
  const subresources = [...query.keys()].filter(
    (name) => !ARGUMENT.test(name) && `${name}=${query.get(name)}` !== 'versionId=null',
  )
  const resource = key !== '' ? '/BUCKET/KEY' : bucket !== '' ? '/BUCKET' : '/'
  const name = `${method} ${resource}${subresources.length > 0 ? `?${subresources.sort().join('&')}` : ''}`
  const operation = OPERATIONS[name]
  if (!operation) throw new S3Error('NotImplemented', `${name} is not supported`)
  for (const [header, value] of headers)
    if (
      UNSUPPORTED_HEADER.test(header) &&
      !SUPPORTED_VALUE.test(value) &&
      !(operation === deleteObject && DELETE_CONDITION.test(header))
    )
      throw new S3Error('NotImplemented', `the header ${header} is not supported with this value`)
  const isNew = method === 'PUT' || method === 'POST'
  if (
    (isNew && Buffer.byteLength(key) > KEY_BYTES_MAX) ||
    [key, ...query.values()].some(({ length }) => length > PATH_CHARS_MAX)
  )
    throw new S3Error('KeyTooLongError', `a key can have at most ${KEY_BYTES_MAX} bytes`)
  return operation
}
