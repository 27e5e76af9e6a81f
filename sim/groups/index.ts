export { MachineGroups, type GroupDirectory, type MachineGroupsParts } from './machine-groups.ts'
export { SILENT } from './silent.ts'
