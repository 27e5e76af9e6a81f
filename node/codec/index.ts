export { LastEncoded, decode, encode } from './codec.ts'
export type { DecodeLimits } from './codec.ts'
export { DEPTH_MAX, ITEMS_MAX } from './tokenizer.ts'
