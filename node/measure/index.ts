export { measureBattery } from './battery.ts'
export { measureDynamic, type DynamicOptions } from './dynamic.ts'
export { MachineGpus } from './gpus.ts'
export { measureStatic, withLabels, type StaticOptions } from './static.ts'
