export { churnFileOf, compressChurn, readChurn, type Churn } from './churn.ts'
export { draw, drawResidual, meanOf, type Distribution } from './distribution.ts'
export { knownSystem, readSystem, SYSTEM_NAMES, type SystemChurn } from './systems.ts'
export { readTrace, type Session } from './trace.ts'
