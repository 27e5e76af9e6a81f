import {
  CERTIFICATE_MS,
  NonceCache,
  RoostError,
  STATEMENT_AHEAD_MS_MAX,
  STATEMENT_CONTEXT,
  VOLUME_GRANT_ACTION,
  VOLUME_GRANT_MS,
  parseSignedStatement,
  statementToSign,
} from '../../overlay/index.ts'
import type { Crypto, PeerId, Roster } from '../../overlay/index.ts'
import type { Member, SignedStatement } from '../../overlay/contract/index.ts'
import type { CertificateChecker, Certified } from './check.ts'
import {
  isDraining,
  mayEnrol,
  requireNotRemoved,
  requireSession,
  requireStanding,
  continuingHandover,
} from './standing.ts'

const DAY_MS = 86_400_000

/**
 * How long the requests that a job needs stay valid for a member whom the roster lists. The certificate in them may
 * expire within days, but a job can wait or be retried for as long as the longest time limit.
 */
const STORED_REQUEST_MS: ReadonlyMap<string, number> = new Map([
  ['job.submit', 366 * DAY_MS],
  ['job.serve', 366 * DAY_MS],
  ['job.children', 366 * DAY_MS],
  ['job.modify', 366 * DAY_MS],
  ['job.update', 366 * DAY_MS],
  ['job.cancel', 366 * DAY_MS],
  [VOLUME_GRANT_ACTION, VOLUME_GRANT_MS],
])

export interface RequestVerifierDependencies {
  readonly roster: Roster
  readonly checker: CertificateChecker
  readonly crypto: Crypto
  readonly wallMs: () => number
}

/** Checks members' signed requests: the certificate, session, standing, signature and action. */
export class RequestVerifier {
  readonly #parts: RequestVerifierDependencies
  readonly #nonces: NonceCache
  /** Signed requests that have been verified. They are immutable and may be checked more than once. */
  readonly #verified = new WeakSet<SignedStatement>()

  constructor(parts: RequestVerifierDependencies) {
    this.#parts = parts
    this.#nonces = new NonceCache(parts.wallMs())
  }

  /** Returns the signer, or throws. With `isFresh`, the request must be recent and is accepted only once. */
  check(value: SignedStatement, action: string, isFresh: boolean, job?: string): Member {
    const signed = parseSignedStatement(value)
    const { statement, signer, login, certificate } = signed
    const key = login ?? signer
    const { roster, checker } = this.#parts
    const wallMs = this.#parts.wallMs()
    const { view } = roster
    const holder = { role: 'member', id: key } as const
    const outlastsCertificate =
      !isFresh &&
      wallMs < statement.atMs + (STORED_REQUEST_MS.get(action) ?? -Infinity) &&
      view.standingOf('member', signer) === 'active' &&
      wallMs > checker.checkHolder(certificate, holder).untilMs
    const certified = checker.check(certificate, { ...holder, wallMs: outlastsCertificate ? statement.atMs : wallMs })
    requireSession(view, { member: signer, key, wallMs }, isFresh ? undefined : statement)
    const { id, name } = view.members.get(signer) ?? certified
    const isInherited = job !== undefined && continuingHandover(view, signer, wallMs)?.jobs.has(job)
    // A draining or inherited job still shows the submission that its owner signed, for example to stage its output.
    const describesJob = ['job.submit', 'job.update', 'job.children'].includes(action)
    if (isFresh || !describesJob || !(isInherited || isDraining(view, signer, wallMs))) {
      this.#requireMember(signer, certified, !isFresh && STORED_REQUEST_MS.has(action))
    }
    this.#requireSignature(value, signed, action, name)
    if (isFresh) this.#nonces.take(signer, statement, wallMs)
    return key === signer ? { id, name } : { id, name, login: key }
  }

  /** Implements `Trust.expiryOf`. */
  expiryOf({ statement, signer, login = signer }: SignedStatement): number {
    const { view } = this.#parts.roster
    const session = view.sessionOf(signer, login)
    const untilMs = statement.atMs + (STORED_REQUEST_MS.get(statement.action) ?? 0)
    return session ? Math.min(untilMs, view.endMsOf(session) + CERTIFICATE_MS) : untilMs
  }

  /** Implements `Trust.checkLasting`. */
  checkLasting(value: SignedStatement, action: string): Member {
    const signed = parseSignedStatement(value)
    const { statement, signer, login: key = signer } = signed
    const { view } = this.#parts.roster
    const certified = this.#parts.checker.check(signed.certificate, { role: 'member', id: key, wallMs: statement.atMs })
    const session = view.sessionOf(signer, key)
    if (!session || statement.atMs > view.endMsOf(session) + STATEMENT_AHEAD_MS_MAX)
      requireSession(view, { member: signer, key, wallMs: statement.atMs })
    this.#requireMember(signer, certified, STORED_REQUEST_MS.has(action))
    const { id, name } = view.members.get(signer) ?? certified
    this.#requireSignature(value, signed, action, name)
    return { id, name }
  }

  /** A job's stored requests may be from before its owner's enrolment. The authority's certificate then stands in. */
  #requireMember(signer: PeerId, { id, isSelfSigned }: Certified, isStored: boolean): void {
    const { view } = this.#parts.roster
    const predatesRoster = isStored && id === signer && !isSelfSigned && mayEnrol(view, 'member', signer)
    if (!predatesRoster) requireStanding(view, 'member', signer)
    requireNotRemoved(view, signer)
  }

  /** Checks the signature and the action. `value` is the object from which `signed` was parsed. */
  #requireSignature(value: SignedStatement, signed: SignedStatement, action: string, name: string): void {
    const { statement, signer, login: key = signer, signature } = signed
    const { checker, crypto } = this.#parts
    if (!this.#verified.has(value)) {
      if (!crypto.verify(key, STATEMENT_CONTEXT, statementToSign(checker.authority.fingerprint, statement), signature))
        throw new RoostError('SIGNATURE_INVALID', `the request was not signed by ${name} for this grid`)
      this.#verified.add(value)
    }
    if (statement.action !== action)
      throw new RoostError(
        'DENIED',
        `the request was signed for ${JSON.stringify(statement.action)}, not for ${JSON.stringify(action)}`,
      )
  }
}
