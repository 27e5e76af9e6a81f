import { RoostError, shape, type Crypto, type PeerId, type Plain, type Runtime } from '../../../overlay/index.ts'
import { READ_ACTION, signedNameOf } from '../actions/index.ts'
import { childIdOf, jobIdOf, placedJobId, statement as anyValue, submittedIdOf, type JobId } from '../base/index.ts'
import {
  allows,
  delegationShape,
  readSubmission,
  SUBMIT_ACTION,
  type CheckStatement,
  type Delegation,
} from '../model/index.ts'
import { CHILD_ACTIONS, childDenied, GRANT_ACTION, grantShape, jobsReadBy, requireWithinGrant } from './grant.ts'

/**
 * A job has no key, so its controller signs its requests. The chain has three links: the owner signs a grant for the
 * submit node, that node's delegation names the log's replicas, and one of those countersigns the request.
 *
 * The request has the outline of a member's, with the owner as `signer`, but no certificate. Daemons that predate
 * children therefore reject it. A child's id is a hash of the grant and of its submission's digest, so the digest proves
 * to any node that a job is a child. This keeps a replica away from the owner's other jobs.
 */

const CONTEXT = 'roost/aem/child/1'
const FOLDER_ACTION = 'job.send-folder'
const DIGESTS_COUNT_MAX = 1_000

const countersignedShape = shape.record({
  statement: shape.record({ action: shape.text(64), body: anyValue }),
  signer: shape.peerId,
  signature: shape.bytes(64),
  grant: anyValue,
  countersigner: shape.peerId,
  delegation: shape.optional(delegationShape),
  digests: shape.list(shape.bytes(64), DIGESTS_COUNT_MAX),
})
const aboutJob = shape.record({ jobId: placedJobId })
const aboutOrigin = shape.record({ controller: shape.peerId })

export interface ChainPorts {
  readonly runtime: Pick<Runtime, 'self' | 'crypto'>
  readonly ownersOf: (node: PeerId) => readonly string[]
}

interface Chain {
  readonly owner: string
  readonly grant: NonNullable<Plain>
  /** Absent if the log is not replicated. */
  readonly delegation: Delegation | undefined
  /** The submissions of the children that the request refers to. */
  readonly children: readonly Plain[]
}

/** Signs a job's request as its controller. */
export function countersign(
  statement: { readonly action: string; readonly body: Plain; readonly atMs: number; readonly nonce: Uint8Array },
  { owner, grant, delegation, children }: Chain,
  { self, crypto }: ChainPorts['runtime'],
): NonNullable<Plain> {
  const request = {
    statement,
    signer: owner,
    certificate: new Uint8Array(),
    grant,
    countersigner: self,
    ...(delegation && { delegation: { ...delegation } }),
    digests: children.map((child) => crypto.hash(child)),
  }
  return { ...request, signature: crypto.sign(CONTEXT, request) }
}

/** Returns whether a member is a node's only owner. */
export function isOwnMachine(member: string, node: PeerId, { ownersOf }: Pick<ChainPorts, 'ownersOf'>): boolean {
  const owners = ownersOf(node)
  return owners.length === 1 && owners[0] === member
}

/** Extends a check of members' signatures to countersigned requests. They never carry admin rights or inherited jobs. */
export function withCountersignatures(check: CheckStatement, ports: ChainPorts): CheckStatement {
  return (value, action, options) => {
    if (typeof value !== 'object' || value === null || !('countersigner' in value)) return check(value, action, options)
    const { self, crypto } = ports.runtime
    const request = countersignedShape(value, 'statement')
    const { countersigner, delegation, statement } = request
    const { signature: _signature, ...signed } = value as Readonly<Record<string, Plain>>
    if (!crypto.verify(countersigner, CONTEXT, signed, request.signature))
      throw new RoostError('SIGNATURE_INVALID', `the request was not countersigned by node ${countersigner}`)
    const { owner, body } = check(request.grant, GRANT_ACTION, { fresh: false, job: jobIdOf(value, crypto) })
    const grant = grantShape(body, 'grant')
    const isReplica = delegation?.home === grant.controller && allows(delegation, countersigner, crypto)
    if (owner !== request.signer || !(isReplica || countersigner === grant.controller))
      throw new RoostError('DENIED', `node ${countersigner} may not countersign for this job`)
    // Requests that change something go straight from the countersigner to its own controller, and need no nonce.
    if (statement.action !== action || (options.fresh && countersigner !== self))
      throw new RoostError('DENIED', `the request was not countersigned for ${action} at this node`)

    if (action === SUBMIT_ACTION || action === FOLDER_ACTION) {
      if (aboutOrigin(statement.body, 'body').controller !== grant.controller)
        throw childDenied("be in another job log than its parent's")
    } else if (action === READ_ACTION || CHILD_ACTIONS.some((one) => signedNameOf(one) === action))
      requireChildren([aboutJob(statement.body, 'body').jobId], request, crypto)
    else throw new RoostError('DENIED', `${action} is not available to jobs`)

    if (action === SUBMIT_ACTION) {
      const { description } = readSubmission(statement.body)
      const { parent } = description
      requireWithinGrant(description, grant)
      requireChildren(jobsReadBy(description), request, crypto)
      if (parent?.trusted && ![parent.node, countersigner].every((node) => isOwnMachine(owner, node, ports)))
        throw childDenied("run without isolation, because another member's machine took part in submitting it")
    }
    return { owner, body: statement.body, isCountersigned: true }
  }
}

function requireChildren(
  ids: readonly JobId[],
  { grant, digests }: ReturnType<typeof countersignedShape>,
  crypto: Pick<Crypto, 'hash'>,
): void {
  const children = new Set(digests.map((digest) => childIdOf(grant, digest, crypto)))
  const other = ids.find((id) => !children.has(submittedIdOf(id)))
  if (other !== undefined)
    throw new RoostError('DENIED', `a job can use only its own children, and job ${other} is not one of them`, {
      hint: 'pass its files through a volume',
    })
}
