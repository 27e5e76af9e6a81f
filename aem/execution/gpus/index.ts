export { GpuMonitor, type GpuSettings } from './gpu-monitor.ts'
export { gpuMountsOf, withGpuVariables } from './unit-access.ts'
