export { applicationsTable } from './applications.ts'
export { linksTable } from './links.ts'
export { metricsTable } from './metrics.ts'
export { nodesTable, nodeStatesTable } from './nodes.ts'
