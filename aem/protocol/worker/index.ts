export { startOf, UnitHost } from './unit-host.ts'
export { isPassing } from './unit-publisher.ts'
