export { GpuMonitor, type GpuSettings } from './gpu-monitor.ts'
export { withGpuAccess, withGpuVariables } from './unit-access.ts'
export type { GpuTester } from './gpu-health.ts'
export { GpuUse, UNUSED_GPU_MS, type GpuLoads } from './gpu-use.ts'
