export { MachineSharing } from './sharing.ts'
