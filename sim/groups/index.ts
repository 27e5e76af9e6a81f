export { MachineGroups, type GroupDirectory } from './machine-groups.ts'
export { SILENT } from './silent.ts'
