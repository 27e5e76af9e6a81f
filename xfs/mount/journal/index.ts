export { Journal } from './journal.ts'
export { contentsOf, type JournaledChange, type JournalHeader } from './records.ts'
export { replayJournal, type ReplayTarget } from './replay.ts'
