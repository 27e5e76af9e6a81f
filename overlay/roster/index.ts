export type { Appointment } from './admins.ts'
export { rosterAckWire } from './acknowledge.ts'
export { TICKET_CLAIM_CONTEXT, ticketClaim, ticketEndorsement } from './deputies.ts'
export { isProvenConsent, signConsent } from './consent.ts'
export { administer, currentIds, handoverOf, revocationOf, roleChangeOf } from './changes.ts'
export { ROSTER_ROUND_MS, RosterGossip, rosterWire } from './gossip.ts'
export {
  CLAIM_CONTEXT,
  claimToSign,
  CREDENTIAL_CONTEXT,
  credentialToSign,
  isProvenCredential,
  isProvenLogin,
  LOGIN_CONTEXT,
  loginClaimShape,
  loginPermitShape,
  permitToSign,
} from './logins.ts'
export type { LoginClaim, LoginPermit } from './logins.ts'
export { descendsFrom, isSession, logoutOf, sessionState, type KeyHolder } from './sessions.ts'
export { contentOf as rosterContentOf, ROSTER_CONTEXT } from './statement.ts'
export { pullRoster, ROSTER_MESSAGE_BYTES_MAX, rosterPage, rosterPageShape, rosterPullShape } from './pull.ts'
export { Roster } from './roster.ts'
export type { RosterLimits, RosterOptions } from './roster.ts'
export { FOUNDER, RECOVERY, rosterStatementShape, TICKET_USES_MAX, ticketLabelsShape } from './statement.ts'
export type { Act, ActOf, RosterEntry, RosterSigner, RosterStatement } from './statement.ts'
export { redeemTicket, requireInviter, ticketState } from './tickets.ts'
export type { MemberRole, RosterTicket, RosterView } from './view.ts'
export { joinReplyShape, type JoinReply } from './join-reply.ts'
export type { Handover } from './handovers.ts'
export { admittedBy, AS_NODE } from './node-log.ts'
export { isForNetworkBoot, NETWORK_BOOT_LABEL } from './network-boot.ts'
