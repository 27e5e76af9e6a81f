export {
  describeAddress,
  type Admission,
  type Admitted,
  type Network,
  type NetworkDependencies,
  type NetworkOptions,
  type Reach,
  type RelayLimits,
} from './base/index.ts'
export { Rejoiner } from './connections/index.ts'
export { callerOf, joinStreams } from './streams/index.ts'
export { createNetwork } from './network.ts'
export { MemoryNetwork } from './transport/index.ts'
