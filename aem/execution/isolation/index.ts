export { packEnvironment } from './environment.ts'
export { enterView } from './enter.ts'
export { findIsolation } from './find.ts'
export { NOBODY, type IsolatedView, type Isolator, type UnitUser, type HostMount } from './isolator.ts'
