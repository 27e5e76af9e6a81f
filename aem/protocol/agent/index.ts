export { JobService } from './job-agent.ts'
