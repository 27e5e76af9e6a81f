export { resourceDiscovery } from './service.ts'
export { query } from './query.ts'
export type {
  ResourceDiscoveryInit,
  DynamicValues,
  ResourceDiscovery,
  FindOptions,
  MembersOptions,
  SearchSummary,
  ResourcePeer,
  WatchEvent,
  ResourceDiscoveryComponents,
} from './types.ts'
export { type Attributes, type AttributeValue, type Explanation, RoostError } from '../../../overlay/index.ts'
