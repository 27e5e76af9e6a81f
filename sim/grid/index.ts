export { BatchGraphReader } from './batch-graph.ts'
export { SamplingGrid, type SamplingGridOptions } from './sampling-grid.ts'
export { ADDRESSES, shortestDescriptor } from './shortest-descriptor.ts'
