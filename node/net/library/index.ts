export { RoostError, type Attributes, type AttributeValue, type Explanation } from '../../../overlay/index.ts'
export { resourceDiscovery } from './service.ts'
export type * from './types.ts'
