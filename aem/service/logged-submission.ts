import type { Host, SignedStatement } from '../../overlay/contract/index.ts'
import { RoostError, type Crypto } from '../../overlay/index.ts'
import {
  jobIdOf,
  VerifiedSubmission,
  type CheckStatement,
  type JobEvent,
  type JobId,
  withCountersignatures,
} from '../protocol/index.ts'
import { checkWith, originOf, chainPortsOf } from './http/index.ts'

/**
 * Any member can create a job log and write anything to it. A replica therefore ignores jobs that contradict their own
 * signed request, and verifies the signature before it acts with an owner's rights.
 */

/** Returns whether a first event has the id, owner, origin and body of its signed request. Checks no signature. */
export function matchesStatement(
  event: JobEvent & { readonly type: 'submitted' },
  crypto: Pick<Crypto, 'hash'>,
): boolean {
  const { statement, jobId, owner, controller, body } = event
  if (statement === undefined || originOf(statement) !== controller) return false
  const signed = statement as unknown as SignedStatement
  const claimed = { ...signed, signer: owner, statement: { ...signed.statement, body } }
  return jobIdOf(statement, crypto) === jobId && jobIdOf(claimed, crypto) === jobId
}

/**
 * Verifies the submission in a job's first event. It may have outlived its certificate and session. Throws `DENIED` or
 * the errors of `Trust.check`.
 */
export function verifyLogged(
  jobId: JobId,
  first: JobEvent | undefined,
  host: Pick<Host, 'trust' | 'runtime'>,
): VerifiedSubmission {
  const statement = first?.type === 'submitted' ? first.statement : undefined
  if (statement === undefined || jobIdOf(statement, host.runtime.crypto) !== jobId)
    throw new RoostError('DENIED', `the log of job ${jobId} does not start with its signed submission`)
  return VerifiedSubmission.verify(statement, lastingCheckWith(host))
}

/** Returns a check that accepts requests which have outlived their certificates and sessions. */
export function lastingCheckWith(host: Pick<Host, 'trust' | 'runtime'>): CheckStatement {
  const check: CheckStatement = (value, action, options) => {
    try {
      return checkWith(host)(value, action, options)
    } catch (thrown) {
      if (!host.trust.checkLasting) throw thrown
      const signed = value as unknown as SignedStatement
      return { owner: host.trust.checkLasting(signed, action).id, body: signed.statement.body }
    }
  }
  return withCountersignatures(check, chainPortsOf(host))
}
