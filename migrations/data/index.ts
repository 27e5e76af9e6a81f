export { migrateDataDirectory, requireKnownLayout } from './runner.ts'
