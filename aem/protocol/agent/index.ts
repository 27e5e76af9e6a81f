export { JobAgent } from './job-agent.ts'
