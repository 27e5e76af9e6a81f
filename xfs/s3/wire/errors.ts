import { asRoostError, EXIT, type ErrorCode } from '../../../overlay/index.ts'

/** S3's error codes, with their HTTP statuses. S3 has no equivalent of `KeyConflict` and `QuotaExceeded`. */
const STATUSES = {
  AccessDenied: 403,
  AuthorizationHeaderMalformed: 400,
  AuthorizationQueryParametersError: 400,
  BadDigest: 400,
  BucketAlreadyExists: 409,
  BucketNotEmpty: 409,
  ConditionalRequestConflict: 409,
  EntityTooLarge: 400,
  EntityTooSmall: 400,
  IncompleteBody: 400,
  InternalError: 500,
  InvalidAccessKeyId: 403,
  InvalidArgument: 400,
  InvalidBucketName: 400,
  InvalidDigest: 400,
  InvalidObjectState: 403,
  InvalidPart: 400,
  InvalidPartOrder: 400,
  InvalidRange: 416,
  InvalidRequest: 400,
  InvalidURI: 400,
  KeyConflict: 409,
  KeyTooLongError: 400,
  MalformedTrailerError: 400,
  MalformedXML: 400,
  MetadataTooLarge: 400,
  NoSuchBucket: 404,
  NoSuchKey: 404,
  NoSuchUpload: 404,
  NotImplemented: 501,
  OperationAborted: 409,
  PreconditionFailed: 412,
  QuotaExceeded: 403,
  RequestTimeTooSkewed: 403,
  ServiceUnavailable: 503,
  SignatureDoesNotMatch: 403,
  SlowDown: 503,
  XAmzContentSHA256Mismatch: 400,
} as const

type S3Code = keyof typeof STATUSES

export class S3Error extends Error {
  readonly code: S3Code
  readonly status: number

  constructor(code: S3Code, message: string) {
    super(message)
    this.code = code
    this.status = STATUSES[code]
  }
}

const BY_CODE: Partial<Record<ErrorCode, S3Code>> = {
  ENOENT: 'NoSuchKey',
  UPLOAD_NOT_FOUND: 'NoSuchUpload',
  VOLUME_NOT_FOUND: 'NoSuchBucket',
  ENOTEMPTY: 'BucketNotEmpty',
  ENOTDIR: 'KeyConflict',
  EISDIR: 'KeyConflict',
  ELOOP: 'KeyConflict',
  ENAMETOOLONG: 'KeyTooLongError',
  EINVAL: 'InvalidArgument',
  ESTALE: 'ConditionalRequestConflict',
  EROFS: 'AccessDenied',
  FILE_ARCHIVED: 'InvalidObjectState',
  EBUSY: 'AccessDenied',
  EDQUOT: 'QuotaExceeded',
  ENOSPC: 'QuotaExceeded',
  BUSY: 'SlowDown',
  CANCELLED: 'ServiceUnavailable',
}

const BY_EXIT: Readonly<Record<number, S3Code>> = {
  [EXIT.usage]: 'InvalidRequest',
  [EXIT.denied]: 'AccessDenied',
  [EXIT.conflict]: 'OperationAborted',
  [EXIT.unreachable]: 'ServiceUnavailable',
  [EXIT.timeout]: 'ServiceUnavailable',
}

/** Converts any error to the one that an S3 client expects. */
export function asS3Error(thrown: unknown): S3Error {
  if (thrown instanceof S3Error) return thrown
  const { code, exitCode, message, hint } = asRoostError(thrown)
  // The hints of other POSIX errors than a refusal are about the flags of `roost fs`.
  const text = /^E[A-Z]+$/.test(code) && code !== 'EACCES' ? message : `${message}; ${hint}`
  return new S3Error(BY_CODE[code] ?? BY_EXIT[exitCode] ?? 'InternalError', text)
}
