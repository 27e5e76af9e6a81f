export type { TransferLocation } from './location.ts'
export { transferRoutes } from './routes.ts'
export type { NewTransfer, TransferReport } from './schemas.ts'
export { Transfers } from './transfers.ts'
