export { Absences } from './absences.ts'
export {
  createDiscovery,
  type Discovery,
  type DiscoveryDependencies,
  type DiscoveryEvent,
  type DiscoveryOptions,
  type GossipDiscovery,
  type SelectionState,
} from './discovery.ts'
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
