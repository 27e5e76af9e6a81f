export { AbsentNodes } from './absent-nodes.ts'
export { Departure } from './departure.ts'
export { KnownNodes } from './known-nodes.ts'
export { OwnAvailability } from './own-availability.ts'
