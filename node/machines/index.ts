export { MachineControl, type ControlDependencies } from './control.ts'
export { MachineList } from './machine-list.ts'
export { GridHealth, type GridHealthDependencies } from './grid-health.ts'
export { MachineSearch, type SearchDependencies } from './search.ts'
