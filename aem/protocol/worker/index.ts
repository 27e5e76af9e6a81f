export { UnitHost } from './unit-host.ts'
export { isTransient } from './unit-publisher.ts'
export { startOf } from './unit-record.ts'
export { EVICTED } from './eviction.ts'
