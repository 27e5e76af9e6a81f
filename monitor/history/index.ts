export type { LocalHistory, MetricRow, RowFilter } from './local-history.ts'
export type { Measure, MetricHistory, MetricSeries } from './schemas.ts'
export { startHistory } from './start.ts'
