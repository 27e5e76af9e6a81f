export { makeGridNode, startGridNode, type GridNode, type GridNodeDependencies } from './grid-node.ts'
export type { ReservationStore, ReservedDetail } from './reservation-store.ts'
