import {
  RoostError,
  shape,
  type Crypto,
  type KeyedVolumeGrant,
  type PeerId,
  type Plain,
} from '../../../overlay/index.ts'
import { sha256, statement } from '../base/index.ts'
import {
  readDescription,
  volumePathOf,
  volumesOf,
  type ChildLimits,
  type JobDescription,
  type JobFields,
} from '../jobspec/index.ts'
import {
  inputFiles,
  sealedShape,
  SUBMISSION_FORMAT,
  type JobView,
  type Lineage,
  type Submission,
  type UnitOrder,
} from '../model/index.ts'
import { childDenied, grantBodyOf, requireWithinGrant } from './grant.ts'

const requestedBody = shape.record({
  description: statement,
  inputs: inputFiles,
  key: shape.optional(shape.text(200)),
  fingerprint: shape.optional(sha256),
  hasGrants: shape.optional(shape.boolean),
  sealed: shape.optional(sealedShape),
})

interface Submitter {
  readonly view: Pick<JobView, 'id' | 'attempt' | 'checkpoints'>
  readonly submission: Submission
  /** The limits of the job that holds the grant. */
  readonly limits: ChildLimits
  /** The node that sent the request. */
  readonly node: PeerId
  readonly isTrusted: boolean
}

/**
 * Turns a job's request, which its node has sealed, into the body of its child's submission. Every child gets an
 * idempotency key, so that a request that is repeated at the next controller creates no second job.
 */
export function childBodyOf(
  request: { readonly body: Plain; readonly nonce: Uint8Array },
  {
    view: { id, attempt, checkpoints },
    submission: { controller, description: parent },
    limits,
    node,
    isTrusted,
  }: Submitter,
  crypto: Pick<Crypto, 'hash'>,
): Plain {
  const { description: raw, key, ...unchanged } = requestedBody(request.body, 'submission')
  const child = readDescription(raw)
  const grant = grantBodyOf(parent, controller)
  requireSharedLimits(child, limits)
  const { cores, priority, hasNetwork } = grant
  const hexOf = (value: Plain): string =>
    Array.from(crypto.hash(value), (byte) => byte.toString(16).padStart(2, '0')).join('')
  const { children: _shared, ...fields } = raw as JobFields
  // A job that one node wrote and another ran must share no cache with the children of either.
  const earlierAuthor = parent.parent?.trusted ? node : (parent.parent?.node ?? node)
  const author = earlierAuthor === node ? node : hexOf([earlierAuthor, node]).slice(0, 40)
  const description = {
    ...(priority < 0 && { priority }),
    ...(!hasNetwork && { isolate: true }),
    ...fields,
    // What an untrusted job submits is untrusted too.
    ...(parent.isolate?.network && !child.isolate && { isolate: { network: true } }),
    parent: {
      job: parent.parent?.job ?? id,
      node: author,
      ...(cores !== undefined && { cores }),
      ...(isTrusted && { trusted: true }),
    },
  }
  // The countersignature is checked against the first job's grant, and this job may have fewer rights.
  if (parent.parent) requireWithinGrant(readDescription(description), grant)
  const submitsJobs = child.children !== undefined || (child.tasks !== undefined && child.array === undefined)
  const isRestored = parent.checkpoint !== undefined && Boolean(checkpoints?.kept.length)
  return {
    format: SUBMISSION_FORMAT,
    controller,
    description,
    lineage: { submitter: id, attempt, node, isRestored, hasKey: key !== undefined, submitsJobs } satisfies Lineage,
    key: `${id} ${hexOf(key ?? request.nonce)}`,
    ...unchanged,
  }
}

/** A child with `children` shares the first job's limits, so it cannot be promised lower ones. */
function requireSharedLimits({ children }: JobDescription, { count, cores = Infinity }: ChildLimits): void {
  if (children && (children.count < count || (children.cores ?? Infinity) < cores))
    throw new RoostError('DENIED', 'a job that a job submits cannot have limits of its own for its children', {
      hint: `all descendants share the first job's limits; pass --children ${count} without --children-cores`,
    })
}

type OpenVolumes = Pick<UnitOrder, 'mounts' | 'volumes'>

/** Returns the grants that a parent's node passes on to a child. Throws `DENIED` if the child asks for more. */
export function childGrantsOf(
  child: JobDescription,
  parent: OpenVolumes & Pick<UnitOrder, 'loans'>,
): KeyedVolumeGrant[] {
  requireParentsVolumes(child, parent)
  return (parent.loans ?? []).filter(({ volume }) => volumesOf(child).includes(volume))
}

/** A grant also covers what the parent stages, but its program sees only what it mounts or opens. */
function requireParentsVolumes(child: JobDescription, parent: OpenVolumes): void {
  const { from = [], upload = [], to = '', parameters = {} } = child.stage
  const staged = (urls: readonly string[], isReadOnly: boolean): VolumeUse[] =>
    urls.flatMap((url) => volumePathOf(url) ?? []).map((path) => ({ ...path, isReadOnly }))
  const uses = [
    ...openedBy(child),
    ...staged(
      from.map(({ url }) => url),
      true,
    ),
    ...staged([to, ...upload.map(({ url }) => url)], false),
  ]
  const mayClimb = Object.values(parameters).some((values) => values.some((value) => value.includes('..')))
  for (const { volume, path, isReadOnly } of uses) {
    const isPlain = !path.split('/').includes('..') && !(mayClimb && path.includes('{'))
    const isCovered = openedBy(parent).some(
      (given) =>
        given.volume === volume &&
        (isReadOnly || !given.isReadOnly) &&
        (given.path === '/' || (isPlain && `${path}/`.startsWith(`${given.path}/`))),
    )
    if (!isCovered)
      throw childDenied(
        `${isReadOnly ? 'read' : 'write to'} ${volume}:${path} unless its parent can, through \`mounts\` or \`volumes\``,
      )
  }
}

interface VolumeUse {
  readonly volume: string
  readonly path: string
  readonly isReadOnly?: boolean
}

function openedBy({ mounts = [], volumes = [] }: OpenVolumes): VolumeUse[] {
  return [...mounts, ...volumes.map((volume) => ({ volume, path: '/' }))]
}
