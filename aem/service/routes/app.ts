import type { Routes } from '../../../overlay/contract/index.ts'
import { actionRoutes } from './actions.ts'
import { checkpointRoutes } from './checkpoints.ts'
import { diagnosticRoutes } from './diagnostics.ts'
import { folderRoutes } from './folders.ts'
import type { RouteHandlers } from './handlers.ts'
import { inJobRoutes } from './in-job.ts'
import { isolationRoutes } from './isolation.ts'
import { submitAndInspectRoutes } from './jobs.ts'
import { notificationRoutes } from './notifications.ts'
import { createRouter } from './openapi.ts'
import { stepRoutes } from './steps.ts'
import { submitterFileRoutes } from './submitter-files.ts'
import { unitRoutes } from './units.ts'
import { resultRoutes } from './results.ts'
import { JOB_ACCESS } from './access.ts'
import { JOB_AUDIT } from './audit.ts'

/** Returns all routes of the job plugin, relative to `/aem`. Handlers throw errors, and the daemon turns them into responses. */
export function jobRoutes(handlers: RouteHandlers) {
  return createRouter()
    .route('/', submitAndInspectRoutes(handlers))
    .route('/', folderRoutes(handlers))
    .route('/', actionRoutes(handlers))
    .route('/', diagnosticRoutes(handlers))
    .route('/', inJobRoutes(handlers))
    .route('/', isolationRoutes(handlers))
    .route('/', notificationRoutes(handlers))
    .route('/', stepRoutes(handlers))
    .route('/', submitterFileRoutes(handlers))
    .route('/', checkpointRoutes(handlers))
    .route('/', resultRoutes(handlers))
    .route('/', unitRoutes(handlers))
}

/** For the typed client: `hc<JobApp>('http://roost/aem', { fetch })`. */
export type JobApp = ReturnType<typeof jobRoutes>

/** Adapts the router to the plugin contract. */
export function asRoutes(app: JobApp): Routes {
  return {
    app: app as unknown as Routes['app'],
    access: JOB_ACCESS,
    audit: JOB_AUDIT,
    isStream: (method, path) => method === 'PUT' && path.startsWith('/submitter-files/'),
    describe: () => {
      const { paths, components } = app.getOpenAPI31Document({ openapi: '3.1.0', info: { title: 'aem', version: '1' } })
      return { paths: paths ?? {}, schemas: components?.schemas ?? {} }
    },
  }
}
