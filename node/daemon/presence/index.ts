export { KnownNodes } from './known-nodes.ts'
export { OwnAvailability } from './own-availability.ts'
