import { createRouter, describeRoutes, routeTable, rulesOf } from '../../../lib/http/routes/index.ts'
import type { Routes, RouteTable } from '../../../overlay/contract/index.ts'
import { actionRoutes, routes as actions } from './actions.ts'
import { checkpointRoutes, routes as checkpoints } from './checkpoints.ts'
import { diagnosticRoutes, routes as diagnostics } from './diagnostics.ts'
import { folderRoutes, routes as folders } from './folders.ts'
import type { RouteHandlers } from './handlers.ts'
import { inJobRoutes, routes as inJob } from './in-job.ts'
import { isolationRoutes, routes as isolation } from './isolation.ts'
import { kerberosRoutes, routes as kerberos } from './kerberos.ts'
import { routes as jobs, submitAndInspectRoutes } from './jobs.ts'
import { notificationRoutes, routes as notifications } from './notifications.ts'
import { routes as reach, reachRoutes } from './reach.ts'
import { routes as steps, stepRoutes } from './steps.ts'
import { routes as submitterFiles, submitterFileRoutes } from './submitter-files.ts'
import { routes as units, unitRoutes } from './units.ts'
import { resultRoutes, routes as results } from './results.ts'

/** The rules of the job routes. Those for peers only check themselves that the peer has a part in the job. */
export const JOB_ROUTES: RouteTable = routeTable(
  actions,
  checkpoints,
  diagnostics,
  folders,
  inJob,
  isolation,
  kerberos,
  jobs,
  notifications,
  reach,
  results,
  steps,
  submitterFiles,
  units,
)

/** Returns all routes of the job plugin, relative to `/aem`. Handlers throw errors, and the daemon turns them into responses. */
export function jobRoutes(handlers: RouteHandlers) {
  return createRouter()
    .route('/', submitAndInspectRoutes(handlers))
    .route('/', folderRoutes(handlers))
    .route('/', actionRoutes(handlers))
    .route('/', diagnosticRoutes(handlers))
    .route('/', inJobRoutes(handlers))
    .route('/', isolationRoutes(handlers))
    .route('/', kerberosRoutes(handlers))
    .route('/', notificationRoutes(handlers))
    .route('/', reachRoutes(handlers))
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
    ...rulesOf(JOB_ROUTES),
    isStream: (method, path) => method === 'PUT' && path.startsWith('/submitter-files/'),
    describe: () => describeRoutes(app),
  }
}
