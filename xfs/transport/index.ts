export { startTransfer, type Transfer, type TransferDependencies } from './transport.ts'
