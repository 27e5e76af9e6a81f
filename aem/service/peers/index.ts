export { Controllers } from './controller-client.ts'
export { JobRecords } from './directory-publisher.ts'
export { fileAnswer, peerFile, type WantedPart } from './peer-file.ts'
export { JobsElsewhere } from './remote-jobs.ts'
