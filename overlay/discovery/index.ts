export { Absences } from './absences.ts'
export {
  AVAILABILITY_ATTRIBUTE,
  availabilityAttributes,
  availabilityOf,
  compareAvailability,
  UNKNOWN_AVAILABILITY,
  type Availability,
} from './availability.ts'
export { createDiscovery } from './discovery.ts'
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
} from './nodes.ts'
export { SEARCH_DEFAULTS, type SearchOptions } from './search.ts'
export type { CandidateSource, CandidateStream, SeekOptions, SourceStats } from './source.ts'
export { explainSearch } from './explanation-text.ts'
export type { MatchEvent } from './standing-query.ts'
