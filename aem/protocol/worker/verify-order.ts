import { RoostError, type Runtime } from '../../../overlay/index.ts'
import { modifiedSpan, signedNameOf, amendmentFor } from '../actions/index.ts'
import { jobIdOf, submittedIdOf, type LeaseTerms } from '../base/index.ts'
import {
  orderOf,
  VerifiedSubmission,
  type Assignment,
  type Claim,
  type UnitOrder,
  type Submission,
} from '../model/index.ts'
import type { WorkerPorts } from '../ports/index.ts'
import { amend } from '../jobspec/index.ts'

/**
 * Verifies the submission that a controller sent, and builds the unit's order. Throws if it does not match the
 * assignment.
 */
export function verifyOrder(
  assignment: Assignment,
  { self, crypto }: Pick<Runtime, 'self' | 'crypto'>,
  ports: Pick<WorkerPorts, 'check' | 'sealCipher' | 'launcher' | 'frozenMsMax' | 'isCluster'>,
): UnitOrder {
  const { index, peers, absent, controller, jobId, statement } = assignment
  if (peers[index] !== self) throw new RoostError('DENIED', `unit ${index} is not assigned to this node`)
  if (jobIdOf(statement, crypto) !== submittedIdOf(jobId))
    throw new RoostError('DENIED', 'the job id does not match the signed submission')
  const { owner, submission } = openAssigned(assignment, ports)
  if (submission.controller !== controller)
    throw new RoostError('DENIED', `this job was signed for submission at node ${submission.controller}`)
  if (absent === undefined && submission.description.nodes !== peers.length)
    throw new RoostError('DENIED', `the signed job requests ${submission.description.nodes} units, not ${peers.length}`)
  // A checkpoint replaces the signed input files.
  if (assignment.saved && !submission.description.checkpoint)
    throw new RoostError('DENIED', 'the signed job does not use checkpoints')
  const { leaseMs, modified, ...unleased } = assignment
  const isAwaited = assignment.isAwaited === true && Boolean(ports.frozenMsMax) && !ports.isCluster
  const isLeased = leaseMs !== undefined && ports.launcher.holdsLeases && !isAwaited
  const { service } = submission.description
  if (service && !ports.launcher.copies) throw new RoostError('DENIED', 'this node cannot run services')
  if (service?.standby && !isLeased)
    throw new RoostError('DENIED', 'a standby service needs a lease, which this node cannot enforce')
  const order = {
    ...orderOf(amended(submission, owner, assignment, ports), owner, isLeased ? assignment : unleased),
    ...((isLeased || isAwaited) && freezingOf(ports)),
    ...(isAwaited && { isAwaited }),
  }
  if (modified === undefined || !order.reserved) return order
  const reserved = modifiedSpan(ports.check(modified, signedNameOf('modify'), { fresh: false }), order)
  return { ...order, reserved }
}

/** Verifies and opens the submission in an assignment. Throws `DENIED` if the assignment lacks its key. */
export function openAssigned(
  { statement, wrap }: Assignment,
  { check, sealCipher }: Pick<WorkerPorts, 'check' | 'sealCipher'>,
): Pick<VerifiedSubmission, 'owner' | 'submission'> {
  const verified = VerifiedSubmission.verify(statement, check, wrap && [wrap])
  const submission = verified.open(sealCipher)
  if (!submission) throw new RoostError('DENIED', "this node was not given the key to the job's command")
  return { owner: verified.owner, submission }
}

/** Verifies the update in an assignment, if it has one, and applies it to the submission. */
export function amended(
  submission: Submission,
  owner: string,
  { jobId, update }: Assignment,
  { check }: Pick<WorkerPorts, 'check'>,
): Submission {
  if (update === undefined) return submission
  const amendment = amendmentFor(check(update, signedNameOf('update'), { fresh: false }), { jobId, owner })
  const { cores } = amendment.changes
  return {
    ...submission,
    description: amend(submission.description, amendment),
    ...(cores !== undefined && { requestsOneCore: cores === 1 }),
  }
}

/** Returns the terms on which this worker freezes units, which are empty if it does not. */
export function freezingOf({ frozenMsMax, launcher }: Pick<WorkerPorts, 'frozenMsMax' | 'launcher'>): LeaseTerms {
  return frozenMsMax && launcher.holdsLeases ? { frozenMsMax } : {}
}

/** Returns whether a queue claim has the owner, time limit and priority of the signed job. */
export function matchesClaim(claim: Claim, { owner, limits, priority = 0 }: UnitOrder): boolean {
  return claim.owner === owner && claim.limitMs === limits.timeMs && claim.priority === priority
}
