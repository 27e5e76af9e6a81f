export { asRoutes, jobRoutes, type JobApp } from './app.ts'
