export { documentOf, metricsOf, linesOf } from './text.ts'
