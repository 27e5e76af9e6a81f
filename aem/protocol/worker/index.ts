export { UnitHost } from './unit-host.ts'
export { isPassing } from './unit-publisher.ts'
export { startOf } from './unit-record.ts'
