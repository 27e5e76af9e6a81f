export { JobAgent } from './job-agent.ts'
export { type Family } from './controller-set.ts'
