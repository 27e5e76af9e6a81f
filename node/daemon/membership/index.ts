export { AddressBook } from './address-book.ts'
export {
  forwardInvite,
  countTicketsForOthers,
  TICKETS_FOR_OTHERS_MAX,
  issuesFor,
  issueWithDeputies,
} from './invitations.ts'
export { DaemonMembership } from './membership.ts'
export { declareDeparture, declareMode } from './own-entry.ts'
export { RosterLink } from './roster-link.ts'
