export { GpuMonitor, type GpuSettings } from './gpu-monitor.ts'
export { withGpuAccess, withGpuVariables } from './unit-access.ts'
export type { GpuTester } from './gpu-health.ts'
