import type { Plain } from '../../../overlay/index.ts'
import {
  readSubmission,
  SUBMIT_ACTION,
  type CheckedStatement,
  type CheckStatement,
  type Submission,
} from './submission.ts'
import { wholeBodyOf, type KeyWrap, type SealCipher } from './sealed.ts'
import { malformedJob } from '../jobspec/index.ts'

type VerifiedParts = Pick<VerifiedSubmission, 'statement' | 'owner' | 'body' | 'inherits' | 'submission'>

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
  /** The parsed form of `body`. For a sealed job, that is its outline. */
  readonly submission: Submission
  /** The wraps of a sealed job's key that came with it. They are not signed. */
  readonly wraps: readonly KeyWrap[]
  readonly #check: CheckStatement

  private constructor(parts: VerifiedParts, check: CheckStatement, wraps: readonly KeyWrap[]) {
    this.statement = parts.statement
    this.owner = parts.owner
    this.body = parts.body
    this.inherits = parts.inherits
    this.submission = parts.submission
    this.wraps = wraps
    this.#check = check
  }

  /** Verifies and parses a signed submission of any age. Throws the errors of `check` and `readSubmission`. */
  static verify(
    statement: NonNullable<Plain>,
    check: CheckStatement,
    wraps: readonly KeyWrap[] = [],
  ): VerifiedSubmission {
    const { owner, body, inherits, isCountersigned = false } = check(statement, SUBMIT_ACTION, { fresh: false })
    const submission = readSubmission(body)
    if (isCountersigned !== (submission.description.parent !== undefined))
      throw malformedJob(['parent'], 'roost sets this field when a job submits a job')
    return new VerifiedSubmission({ statement, owner, body, inherits, submission }, check, wraps)
  }

  withWraps(wraps: readonly KeyWrap[]): VerifiedSubmission {
    return new VerifiedSubmission(this, this.#check, wraps)
  }

  /** Returns the whole submission, or undefined if this node lacks its key. Throws `JOB_MALFORMED`. */
  open(cipher: SealCipher | undefined): Submission | undefined {
    if (!this.submission.isSealed) return this.submission
    const body = wholeBodyOf(this, this.wraps, cipher)
    return body === undefined ? undefined : readSubmission(body)
  }

  /**
   * Guards against replay: throws `STATEMENT_STALE` if the request is too old or its nonce was used before. This succeeds
   * only once, so call it just before accepting the job. The trust layer does not verify the signature a second time.
   */
  consumeNonce(): void {
    this.#check(this.statement, SUBMIT_ACTION, { fresh: true })
  }
}
