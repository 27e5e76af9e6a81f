export { abortConnection } from './abort-connection.ts'
export { AddressChooser } from './address-chooser.ts'
export {
  bridgeRankOf,
  dnsNameOf,
  hostOf,
  isLoopback,
  isPrivate,
  isRelayed,
  networkOf,
  outwardAddresses,
} from './addresses.ts'
export type {
  Admission,
  Admitted,
  ConnectionLimits,
  ConnectionPath,
  DirectPath,
  Topology,
  ProxySettings,
  ClosestAmong,
  Network,
  NodeProviders,
  ProviderSettings,
  NetworkDependencies,
  NetworkOptions,
  Reach,
  RelayLimits,
  DialBackResult,
  UpgradeChannel,
  UpgradeService,
} from './contract.ts'
export { Counters } from './counters.ts'
export { compareAddresses } from './dial-order.ts'
export { Subnets } from './subnets.ts'
export { SETUP_TIMEOUT_MS } from './timeouts.ts'
export {
  DIRECT_ALPN,
  authorityOf,
  describeAddress,
  describeDialError,
  endpointOf,
  isWebSocket,
  tcpAddress,
  type Endpoint,
} from './endpoint.ts'
