export { plainRoutes } from './routes.ts'
export type { DownloadReply, DownloadRequest, JobFiles, SubmitReply } from './schemas.ts'
