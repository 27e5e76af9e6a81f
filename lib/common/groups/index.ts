export { NameRecords } from './name-records.ts'
export { registryVoters, rosterMachines } from './registry-voters.ts'
export { openReplicatedState, type ReplicatedState, type ReplicatedStateOptions } from './replicated-state.ts'
