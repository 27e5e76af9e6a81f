export { JobTrials } from './job-trials.ts'
