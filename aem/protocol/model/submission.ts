import {
  VOLUME_GRANT_ACTION,
  grantEndShape,
  keyedVolumeGrantShape,
  RoostError,
  shape,
  type GrantEnd,
  type KeyedVolumeGrant,
  type PeerId,
  type Plain,
} from '../../../overlay/index.ts'
import { isJobId, parseElementId, unitIdOf, sha256, type JobId } from '../base/index.ts'
import {
  FILE_URL,
  consoleOf,
  elementCountOf,
  folderOrderOf,
  hasElement,
  ITEMS_INPUT,
  itemsOrderOf,
  malformedJob,
  allocatedBytes,
  readDescription,
  sandboxFileOf,
  spanOf,
  supervisionOrderOf,
  stagingUrlsOf,
  transfersOf,
  VOLUMES_COUNT_MAX,
  volumesOf,
  SECRETS_INPUT,
  withoutSecrets,
  isRegistryImage,
  resumeOf,
  type JobDescription,
} from '../jobspec/index.ts'
import { lineageOf, type Lineage } from './lineage.ts'
import { sealedShape } from './sealed.ts'
import type { Assignment } from './unit-log.ts'
import { inputFiles, type InputFile, type UnitOrder } from './unit-order.ts'
import { SERVE_ACTION } from './copy-permit.ts'

/**
 * The signed action that submits a job. Its body is `{ format, controller, description, inputs, key?, loans?, grantEnds? }`, with
 * the description as the user wrote it. roost's own clients seal the body before they sign it (`sealed.ts`).
 */
export const SUBMIT_ACTION = 'job.submit'
/** The `format` in the body of today's submissions. Those that were signed before 0.5 have none. */
export const SUBMISSION_FORMAT = 7

/** The body of a verified request, and the key id of its signer. */
export interface CheckedStatement {
  readonly owner: string
  readonly body: Plain
  /** The members whose jobs have been handed to the signer. */
  readonly inherits?: readonly string[] | undefined
  /** The signer's name, if the signing key has admin rights now. */
  readonly adminName?: string | undefined
  /** Set if a controller signed the request for one of the owner's jobs. */
  readonly isCountersigned?: true
}

/** Returns whether a request's signer owns the jobs that `submitter` submitted. */
export function ownsJobsOf({ owner, inherits }: CheckedStatement, submitter: string): boolean {
  return owner === submitter || inherits?.includes(submitter) === true
}

/**
 * Verifies a signed request's certificate, signature and action. `fresh` also rejects old and replayed requests. Throws
 * the errors of `Trust.check`. `job` is the job that relies on the request, if that is not its submission.
 */
export type CheckStatement = (
  statement: Plain,
  action: string,
  options: { readonly fresh: boolean; readonly job?: JobId },
) => CheckedStatement

export interface Submission {
  /** The origin. It is signed, so that another node that sees the request cannot run the job a second time. */
  readonly controller: PeerId
  readonly description: JobDescription
  /** Set if this is only the outline of a job, which has no `loans` and cannot be run. */
  readonly isSealed?: true
  /** Set if the job has `loans`, even if they are sealed. */
  readonly hasGrants?: true
  /** See `UnitOrder`. */
  readonly salt?: string
  /** Set if the description's `cores` is 1 because the user wrote that, and not by default. */
  readonly requestsOneCore?: boolean
  /** See `UnitOrder`. */
  readonly hasFormerDefaults?: boolean
  readonly inputs: readonly InputFile[]
  /** The idempotency key. Submitting again with the same key returns this job. */
  readonly key?: string
  /** The owner's access grant for each volume that the job uses. */
  readonly loans?: readonly KeyedVolumeGrant[]
  /** For a job with `children`: the owner's signed `job.children` request. */
  readonly grant?: NonNullable<Plain>
  readonly lineage?: Lineage
}

/**
 * Returns the Git commit in a submission's body. It is outside the description, so idempotency keys ignore it. A
 * stored submission can hold any value, so an invalid one must not be an error.
 */
export function commitOf(body: unknown): string | undefined {
  const { commit } = body as { readonly commit?: unknown }
  return typeof commit === 'string' && /^[0-9a-f]{40,64}(-dirty)?$/.test(commit) ? commit : undefined
}

/** Returns the Git branch in a submission's body. Like the commit, it can be any value. */
export function branchOf(body: unknown): string | undefined {
  const { branch } = body as { readonly branch?: unknown }
  return typeof branch === 'string' ? branch : undefined
}

/** Returns the signed `SERVE_ACTION` in a submission's body, without verifying it. */
export function serviceGrantOf(body: unknown): NonNullable<Plain> | undefined {
  return (body as { readonly serviceGrant?: Plain }).serviceGrant ?? undefined
}

/** Returns what ends the grants of a submission that has been read. It is part of the outline. */
export function grantEndsOf(body: unknown): readonly GrantEnd[] {
  return grantEnds((body as { readonly grantEnds?: unknown }).grantEnds, 'grantEnds') ?? []
}

const KEY_CHARS_MAX = 200
const grantEnds = shape.optional(shape.list(grantEndShape, VOLUMES_COUNT_MAX))

const submissionBody = shape.record({
  format: shape.optional(shape.integer()),
  controller: shape.peerId,
  description: (value: unknown) => value,
  inputs: inputFiles,
  key: shape.optional(shape.text(KEY_CHARS_MAX)),
  /** Stands in for the description and inputs when two submissions with one key are compared. */
  fingerprint: shape.optional(sha256),
  loans: shape.optional(shape.list(keyedVolumeGrantShape, VOLUMES_COUNT_MAX)),
  grantEnds,
  hasGrants: shape.optional(shape.boolean),
  salt: shape.optional(shape.text(64)),
  sealed: shape.optional(sealedShape),
})

/**
 * Parses the body of a submission. Throws `JOB_MALFORMED` if it is invalid, or if `inputs` differs from `stage.in`,
 * because only signed files may be staged.
 */
export function readSubmission(value: unknown): Submission {
  const body = submissionBody(value, 'submission')
  const { format, controller, description: raw, inputs, key, loans, salt, sealed } = body
  const description = readDescription(raw)
  const unresolved = description.after?.findIndex(({ job }) => !isJobId(job) && !parseElementId(job)) ?? -1
  if (unresolved !== -1) throw malformedJob(['after', unresolved], 'expected a full job id')
  if (description.reservation !== undefined && !isJobId(description.reservation))
    throw malformedJob(['reservation'], 'expected a full reservation id')
  for (const { name, url } of description.stage.from ?? []) {
    const { job = '' } = sandboxFileOf(url) ?? {}
    if (job !== '' && !isJobId(job) && !parseElementId(job))
      throw malformedJob(['stage', 'from', name], 'expected a full job id')
  }
  if (description.stage.here && !folderOrderOf(description))
    throw malformedJob(['stage', 'here'], 'the folder was not sent; upload it first and set `stage.snapshot`')
  // A node that opens a sealed job makes this check then.
  if (!sealed) requireSent(description, body)
  if (isRegistryImage(description.container) && !description.container.includes('@'))
    throw malformedJob(['container'], 'expected an image with its digest, as docker://NAME@sha256:HEX')
  if (description.envFrom && description.envFrom.sha256 === undefined)
    throw malformedJob(['env-from'], "the environment's files were not sent with the job")
  const grant = description.children && (value as { readonly grant?: Plain }).grant
  if (description.children && !grant) throw malformedJob(['children'], 'the job has no signed grant (`job.children`)')
  if (description.service && serviceGrantOf(value) === undefined)
    throw malformedJob(['service'], `the job has no grant for its name (\`${SERVE_ACTION}\`)`)
  const lineage = lineageOf(value)
  const requestsOneCore = Number((raw as { readonly cores?: unknown }).cores) === 1
  return {
    controller,
    description,
    ...(requestsOneCore && { requestsOneCore }),
    ...(sealed && { isSealed: true }),
    ...((body.hasGrants || Boolean(loans?.length)) && { hasGrants: true }),
    ...(salt !== undefined && { salt }),
    ...(format === undefined && { hasFormerDefaults: true }),
    inputs,
    ...(key !== undefined && { key }),
    ...(grant ? { grant } : {}),
    ...(loans && { loans }),
    ...(lineage && { lineage }),
  }
}

/** Throws unless a submission has the files and grants that its description names. */
function requireSent(description: JobDescription, { inputs, loans }: Pick<Submission, 'inputs' | 'loans'>): void {
  const hasFolder = folderOrderOf(description) !== undefined
  const named = new Set(description.stage.in)
  if (inputs.some(({ name }) => name === SECRETS_INPUT)) named.add(SECRETS_INPUT)
  else if (description.secrets) throw malformedJob(['secrets'], 'the values were not sent with the job')
  if (itemsOrderOf(description, inputs).items) named.add(ITEMS_INPUT)
  const given = new Set(inputs.map((input) => input.name))
  if (
    given.size !== inputs.length ||
    (!hasFolder && named.size !== given.size) ||
    !inputs.every((input) => named.has(input.name))
  )
    throw malformedJob(['stage', 'in'], 'the uploaded files do not match the files listed here')
  const ungranted = volumesOf(description).find((name) => !loans?.some(({ volume }) => volume === name))
  if (ungranted !== undefined)
    throw malformedJob(['stage'], `the job has no access grant for volume ${ungranted} (\`${VOLUME_GRANT_ACTION}\`)`)
}

/** Builds a unit's order from the signed submission and the controller's assignment. */
export function orderOf(submission: Submission, owner: string, assignment: Assignment): UnitOrder {
  const { description, inputs, loans, salt } = submission
  const {
    jobId,
    attempt,
    index,
    peers,
    hosts,
    absent,
    controller,
    holders: replicas,
    leaseMs,
    saved,
    earlierFiles,
  } = assignment
  const memoryBytes = allocatedBytes(description)
  const array = elementOf(description, jobId)
  const consoleMode = index === 0 ? consoleOf(description.interactive) : undefined
  const unitId = unitIdOf(jobId, attempt, index)
  const folder = folderOrderOf(description)
  const secrets = inputs.find(({ name }) => name === SECRETS_INPUT)
  return {
    unitId,
    jobId,
    name: description.name,
    index,
    count: peers.length - (absent?.length ?? 0),
    ...(array && { array }),
    attempt,
    run: description.run,
    ...(consoleMode && { console: consoleMode }),
    ...(description.attached && { attached: description.attached }),
    env: description.env,
    cores: description.cores,
    ...(submission.requestsOneCore && { requestsOneCore: true }),
    ...(submission.hasFormerDefaults && { hasFormerDefaults: true }),
    ...(memoryBytes > 0 && { memoryBytes }),
    ...(description.gpus && { gpus: description.gpus }),
    ...(description.exclusive && { exclusive: true }),
    ...(usesUnallocatedGpus(description) && { seesGpus: true }),
    ...(description.priority !== undefined && { priority: description.priority }),
    limits: description.limits,
    ...(description.revision !== undefined && { revision: description.revision }),
    ...(description.isolate !== undefined && { isolate: description.isolate }),
    ...(description.container !== undefined && { container: description.container }),
    inputs: withoutSecrets(inputs).filter(({ name }) => name !== ITEMS_INPUT),
    ...itemsOrderOf(description, inputs),
    ...(description.envFrom && { envFrom: description.envFrom }),
    ...(secrets && { secrets }),
    ...(description.kerberos && { kerberos: true }),
    ...(description.volumes && { volumes: description.volumes }),
    ...(folder && { folder }),
    ...(description.mounts && { mounts: description.mounts }),
    ...transfersOf(description, unitId),
    ...(usesOtherJobsFiles(description) && { statement: assignment.statement }),
    ...(stagingUrlsOf(description).some((url) => FILE_URL.test(url)) && { statement: assignment.statement }),
    ...(description.stage.results && { earlierJobs: description.stage.results, statement: assignment.statement }),
    outputs: description.stage.out,
    ...(loans && { loans }),
    ...(description.overlay && { overlay: description.overlay }),
    ...(description.workdir !== undefined && { workdir: description.workdir }),
    controller,
    ...(replicas && { holders: replicas }),
    ...(assignment.keepers && { keepers: assignment.keepers }),
    ...(assignment.isInterim && { isInterim: true }),
    owner,
    ...(description.children && { submitsJobs: true }),
    ...(submission.lineage?.submitsJobs && { submitsJobs: true, isChild: true }),
    ...((description.children || submission.lineage?.submitsJobs) && salt !== undefined && { salt }),
    ...(description.parent && !description.parent.trusted && { writtenBy: description.parent.node }),
    peers,
    ...(hosts && { hosts }),
    ...(absent && { absent }),
    ...(description.reserve && { reserved: spanOf(description.reserve) }),
    ...(description.reservation !== undefined && { reservation: description.reservation }),
    ...(description.allow && { allow: description.allow }),
    ...(description.queue && { queue: { name: description.queue.name } }),
    ...(leaseMs !== undefined && { leaseMs }),
    ...(description.checkpoint !== undefined && { checkpoint: description.checkpoint }),
    ...(saved !== undefined && { saved }),
    ...(resumeOf(description) && { isResumable: true, ...(earlierFiles && { earlierFiles }) }),
    ...(description.resume && resumeOf(description) && { savesProgress: true }),
    ...(description.sampleMs !== undefined && { sampleMs: description.sampleMs }),
    ...(description.service && { service: description.service }),
    ...(description.alerts && { alerts: description.alerts }),
    ...supervisionOrderOf(description),
  }
}

/** Returns whether a job selects GPU nodes by an attribute, label or name instead of requesting devices. */
export function usesUnallocatedGpus({ gpus, where, rank = '' }: JobDescription): boolean {
  return gpus === undefined && /gpu|cuda|nvidia|rocm/i.test(`${where} ${rank}`)
}

/** Returns whether the job starts from another job's checkpoint or sandbox files. */
function usesOtherJobsFiles({ stage, checkpoint }: JobDescription): boolean {
  return checkpoint?.from !== undefined || stage.from?.some(({ url }) => sandboxFileOf(url)) === true
}

/** Returns an element's index and its array's size. Throws `DENIED` if the signed submission does not cover this id. */
function elementOf({ array, wholeArray }: JobDescription, jobId: JobId): UnitOrder['array'] {
  const element = parseElementId(jobId)?.element
  if (element === undefined && array === undefined) return undefined
  if (element === undefined || array === undefined || !hasElement(array, element))
    throw new RoostError('DENIED', `the signed submission does not include job ${jobId}`)
  return { index: element, count: elementCountOf(wholeArray ?? array) }
}
