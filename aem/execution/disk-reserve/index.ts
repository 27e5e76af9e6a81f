export { DiskReserve } from './disk-reserve.ts'
export { discardFiles } from './discard.ts'
