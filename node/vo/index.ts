export { CertificateChecker, fingerprintOf, readAuthority } from './check.ts'
export { createVo, joinWithTicket, loadVo } from './open.ts'
export type { Admission, Invitation, TicketTerms, Vo, VoDependencies } from './vo.ts'
export { CatchUp } from './catch-up.ts'
export {
  admissionOf,
  applicationOf,
  AttemptLimit,
  firstPageOf,
  isGridAddress,
  isLoginRequest,
  loginTicketSigner,
  memberInReply,
  PendingLogin,
  requestAdmission,
  withNodeProof,
  type CredentialSigner,
} from './joining/index.ts'
export { selfSign } from './authority.ts'
export { GridUser } from './grid-user.ts'
export { CredentialFiles } from './credential-files.ts'
export { foundRoster } from './founding.ts'
export { resolveName } from './member-directory.ts'
export {
  isNodeRemoved,
  mayEnrol,
  noRosterError,
  requireNotRevoked,
  requireRole,
  requireSession,
  requireStanding,
} from './standing.ts'
