export { answerCall, storeChunks, type MountDependencies } from './calls.ts'
export { mountForJob, releaseJobMount } from './job-mounts.ts'
export { JournalKeeper } from './journal-keeper.ts'
