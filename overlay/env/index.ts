export { Abort } from './abort.ts'
export type { BatchedProtocol, BatchEnv, BatchMember } from './batched-protocol.ts'
export type {
  AbortSignalLike,
  CallEnv,
  CallOptions,
  CallWire,
  Crypto,
  Env,
  PeerId,
  Plain,
  Protocol,
  ProtocolHost,
  Rng,
  Service,
  Runtime,
  Wire,
} from './env.ts'
export type { Log } from './log.ts'
export type { TaskStatus } from './task-status.ts'
export { HashBag } from './hash-bag.ts'
export { Interning, type InternOwner, type Interned } from './interning.ts'
export { pick, rngOf, sample, seededRng, shuffle } from './rng.ts'
export * as shape from './shape.ts'
export type { Shape, ShapeOf } from './shape.ts'
export { disposable, disposerOf, free } from './free.ts'
export { KeyedMutex, Mutex } from './mutex.ts'
export { Semaphore } from './semaphore.ts'
