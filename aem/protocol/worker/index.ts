export { UnitHost } from './unit-host.ts'
export { isTransient } from './unit-publisher.ts'
export { awaitsFinalCopy, startOf } from './unit-record.ts'
export { EVICTED } from './eviction.ts'
