export { Journal } from './journal.ts'
export { contentsOf, type JournaledChange, type JournalHeader } from './records.ts'
export { RecoveredFile, type Writes, type Written } from './recovered-file.ts'
export { copyJournaledFiles, replayJournal, type ReplayTarget } from './replay.ts'
