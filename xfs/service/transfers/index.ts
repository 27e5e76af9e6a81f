export type { TransferPlace } from './place.ts'
export { transferRoutes } from './routes.ts'
export type { NewTransfer, TransferReport } from './schemas.ts'
export { Transfers } from './transfers.ts'
