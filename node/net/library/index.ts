export { resourceDiscovery } from './service.ts'
export type {
  ResourceDiscoveryInit,
  DynamicValues,
  ResourceDiscovery,
  FindOptions,
  ResourcePeer,
  WatchEvent,
  ResourceDiscoveryComponents,
} from './types.ts'
export { type Attributes, type AttributeValue, type Explanation, RoostError } from '../../../overlay/index.ts'
