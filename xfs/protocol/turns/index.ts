export { AtOnce } from './at-once.ts'
export { Batches } from './batches.ts'
export { InTurn } from './in-turn.ts'
export { several } from './several.ts'
