export { cut } from './abort-connection.ts'
export { dnsNameOf, hostOf, isRelayed, outwardAddresses } from './addresses.ts'
export type {
  Admission,
  Admitted,
  Network,
  NetworkDependencies,
  NetworkOptions,
  Reach,
  RelayLimits,
  Witness,
} from './contract.ts'
export { Counters } from './counters.ts'
export { compareAddresses } from './dial-order.ts'
export { openStream } from './open-stream.ts'
export { isPrivate, Subnets } from './subnets.ts'
export { SLOW_STEP_MS } from './timeouts.ts'
export { misfitHint, nameOf, Versions, versionsText, type Misfit } from './versions.ts'
