export { MachineControl, type ControlDependencies } from './control.ts'
export { MachineList } from './machine-list.ts'
export type { SurveyDependencies } from './survey.ts'
export { MachineSearch, type SearchDependencies } from './search.ts'
