export { isEnrolmentRequest } from './enrolment.ts'
export { RosterMigration } from './roster-migration.ts'
