export { CertificateChecker, fingerprintOf, readAuthority } from './check.ts'
export { createVo, joinWithTicket, loadVo } from './open.ts'
export type { Admission, Invitation, TicketTerms, Vo, VoDependencies } from './vo.ts'
export { CatchUp } from './catch-up.ts'
export {
  isGridAddress,
  isLoginRequest,
  loginTicketSigner,
  memberInReply,
  PendingLogin,
  requestAdmission,
  withNodeProof,
  type CredentialSigner,
  type Holders,
} from './joining/index.ts'
export { selfSign } from './authority.ts'
export { GridUser } from './grid-user.ts'
export { requireSession, requireStanding } from './standing.ts'
export { resolveName } from './member-directory.ts'
export { isNodeRemoved, requireNotRevoked, requireRole } from './standing.ts'
