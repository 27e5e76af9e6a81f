export { jobFileSchema } from './job-file.ts'
