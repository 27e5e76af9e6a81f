export { Absences } from './absences.ts'
export {
  AVAILABILITY_ATTRIBUTE,
  availabilityAttributes,
  availabilityOf,
  compareAvailability,
  explainAvailability,
  UNKNOWN_AVAILABILITY,
  isAway,
  isEphemeral,
  lastSeenAtMs,
  mayStoreOn,
  presenceOf,
  type Availability,
  type Presence,
} from './availability.ts'
export { guessAvailability, type AvailabilityGuess, type MachineSigns } from './availability-guess.ts'
export { createDiscovery } from './discovery.ts'
export { Finder } from './finder.ts'
export type { Discovery, DiscoveryEvent, DiscoveryOptions, GossipDiscovery, SelectionState } from './types.ts'
export type {
  Candidate,
  Explanation,
  FindOptions,
  FindResult,
  NodeInfo,
  Nodes,
  NodeState,
  Query,
  Rejection,
  SearchEnd,
  Sweep,
} from './nodes.ts'
export { attributesToDescribe } from './offers.ts'
export { SEARCH_DEFAULTS, type SearchOptions } from './search.ts'
export type { CandidateSource, CandidateStream, SeekOptions, SourceStats, Swept } from './source.ts'
export { explainSearch } from './explanation-text.ts'
export type { MatchEvent, WatchOptions } from './standing-query.ts'
export { readStoredState } from './stored-state.ts'
export {
  AVAILABILITY_SETTINGS,
  estimateAvailability,
  NO_UPTIME,
  recordDowntime,
  recordGuess,
  recordSuspend,
  recordUptime,
  RESTART_MS_MAX,
  type AvailabilitySetting,
  type Uptime,
} from './uptime.ts'
export { PROTOCOL_VERSION, protocolMismatch, protocolMismatches } from './protocol-version.ts'
