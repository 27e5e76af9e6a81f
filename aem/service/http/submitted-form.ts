import { exactBytes, RoostError, shape, type Plain } from '../../../overlay/index.ts'
import {
  JOB_KEY_BYTES,
  keyWraps,
  openBody,
  sealedOf,
  type JobFields,
  type KeyWrap,
  type SealCipher,
} from '../../protocol/index.ts'
import { decodeStatement, encodeStatement } from './statement.ts'

/**
 * The body of a submission, sent as multipart/form-data. The `statement` field holds a signed `job.submit` request as
 * CBOR. Each input file is a field named after its SHA-256. File names therefore never pass through form encoding,
 * identical files are sent once, and the signature covers every byte. A submission without files may instead send the
 * signed request as the whole body (application/cbor).
 */
export interface SubmittedForm {
  readonly statement: Plain & {}
  /** Input files by their SHA-256, 64 hexadecimal digits. */
  readonly files: ReadonlyMap<string, Uint8Array>
}

/**
 * The key of a sealed job, which is sent as further fields of the signed request. `jobKey` goes from the signer to the
 * submit node, and `wraps` go from there to the controller.
 */
export interface SentKeys {
  readonly jobKey?: Uint8Array | undefined
  readonly wraps?: readonly KeyWrap[] | undefined
}

const STATEMENT_FIELD = 'statement'

const sentKeys = shape.record({ jobKey: shape.optional(exactBytes(JOB_KEY_BYTES)), wraps: shape.optional(keyWraps) })

export async function readForm(request: Request): Promise<SubmittedForm & { readonly keys: SentKeys }> {
  if (request.headers.get('content-type') === 'application/cbor')
    return { ...withoutKeys(decodeStatement(new Uint8Array(await request.arrayBuffer()))), files: new Map() }
  let form: Awaited<ReturnType<Request['formData']>>
  try {
    form = await request.formData()
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', 'a submission must be a form with the field `statement`', { cause })
  }
  const files = new Map<string, Uint8Array>()
  let statement: (Plain & {}) | undefined
  for (const [name, value] of form as unknown as Iterable<[string, string | Blob]>) {
    if (typeof value === 'string') continue
    const bytes = new Uint8Array(await value.arrayBuffer())
    if (name === STATEMENT_FIELD) statement = decodeStatement(bytes)
    else files.set(name, bytes)
  }
  if (statement === undefined) throw new RoostError('SIGNATURE_REQUIRED', 'the form has no field `statement`')
  return { ...withoutKeys(statement), files }
}

function withoutKeys(sent: Plain & {}): { readonly statement: Plain & {}; readonly keys: SentKeys } {
  const { jobKey: _jobKey, wraps: _wraps, ...statement } = sent as Readonly<Record<string, Plain>>
  return { statement, keys: sentKeys(sent, 'statement') }
}

/** Encodes a submission as a form, for forwarding. It has no key unless the caller passes one. */
export function formOf({ statement, files }: SubmittedForm, { jobKey, wraps }: SentKeys = {}): FormData {
  const form = new FormData()
  const sent = { ...(statement as object), ...(jobKey && { jobKey }), ...(wraps && { wraps }) }
  form.set(STATEMENT_FIELD, new Blob([encodeStatement(sent)]))
  for (const [name, bytes] of files) form.set(name, new Blob([bytes as Uint8Array<ArrayBuffer>]))
  return form
}

/** Returns the whole body of a job that its signer has just sent. Throws `JOB_MALFORMED`. */
export function openSent(body: Plain, { jobKey }: SentKeys, cipher: SealCipher): JobFields {
  if (!sealedOf(body)) return body as JobFields
  if (jobKey) return openBody(body, jobKey, cipher)
  throw new RoostError('JOB_MALFORMED', 'the job is sealed, but its key was not sent as `jobKey`')
}
