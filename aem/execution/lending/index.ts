export { CpuAffinity } from './cpu-affinity.ts'
export { findLentProcesses, memoryOf } from './lent-processes.ts'
export { OwnerCpuMeter } from './owner-cpu.ts'
export { GuestPriority } from './guest-priority.ts'
