export { NodeIsolation } from './node-isolation.ts'
export { isolationChangeSchema, isolationReportSchema } from './schemas.ts'
