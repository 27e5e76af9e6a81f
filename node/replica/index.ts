export { DaemonGroups } from './daemon-groups.ts'
export { GROUP_ATTRIBUTE } from './group-client.ts'
export type { RestoredState } from './restored-state.ts'
export const loadRestoredState = async (): Promise<typeof import('./restored-state.ts').RestoredState> =>
  (await import('./restored-state.ts')).RestoredState
export { GroupDatabase } from './group-database.ts'
export { parseGroupId } from './group-id.ts'
export { openTombstones } from './tombstones.ts'
export { missingVotersOf } from './missing-voters.ts'
