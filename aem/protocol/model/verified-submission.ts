import type { Plain } from '../../../overlay/index.ts'
import {
  readSubmission,
  SUBMIT_ACTION,
  type CheckedStatement,
  type CheckStatement,
  type Submission,
} from './submission.ts'
import { malformedJob } from '../jobspec/index.ts'

/**
 * A submission whose signature, certificate and contents this node has verified. `verify` is the only way to get one, so
 * code that takes this type does not check again. The proof never leaves the process: each node verifies for itself
 * whatever it receives from a client, a peer or a replicated log.
 */
export class VerifiedSubmission implements CheckedStatement {
  /** The signed request, exactly as it was received. */
  readonly statement: NonNullable<Plain>
  readonly owner: string
  readonly body: Plain
  readonly inherits: CheckedStatement['inherits']
  /** The parsed form of `body`. */
  readonly submission: Submission
  readonly #check: CheckStatement

  private constructor(statement: NonNullable<Plain>, check: CheckStatement) {
    const { owner, body, inherits, isCountersigned = false } = check(statement, SUBMIT_ACTION, { fresh: false })
    this.statement = statement
    this.owner = owner
    this.body = body
    this.inherits = inherits
    this.submission = readSubmission(body)
    this.#check = check
    if (isCountersigned !== (this.submission.description.parent !== undefined))
      throw malformedJob(['parent'], 'roost sets this field when a job submits a job')
  }

  /** Verifies and parses a signed submission of any age. Throws the errors of `check` and `readSubmission`. */
  static verify(statement: NonNullable<Plain>, check: CheckStatement): VerifiedSubmission {
    return new VerifiedSubmission(statement, check)
  }

  /**
   * Guards against replay: throws `STATEMENT_STALE` if the request is too old or its nonce was used before. This succeeds
   * only once, so call it just before accepting the job. The trust layer does not verify the signature a second time.
   */
  consumeNonce(): void {
    this.#check(this.statement, SUBMIT_ACTION, { fresh: true })
  }
}
