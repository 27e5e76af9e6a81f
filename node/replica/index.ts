export { DaemonGroups } from './daemon-groups.ts'
export { GROUP_ATTRIBUTE } from './group-client.ts'
export { GroupDatabase, type LoadedGroup } from './group-database.ts'
export { parseGroupId } from './group-id.ts'
