import type { groupRoutes } from './group-routes.ts'
import type { lockRoutes } from './lock-routes.ts'
import type { nameRoutes } from './name-routes.ts'
import type { fileRoutes } from './routes.ts'
import type { s3Routes } from './s3-routes.ts'
import type { snapshotRoutes } from './snapshot-routes.ts'
import type { transferRoutes } from './transfers/index.ts'
import type { treeRoutes } from './trees/index.ts'
import type { maintenanceRoutes } from './maintenance-routes.ts'

/** The type of all file routes, for the typed client: `hc<FileApp>('http://roost/xfs', { fetch })`. */
export type FileApp = ReturnType<
  | typeof fileRoutes
  | typeof groupRoutes
  | typeof lockRoutes
  | typeof nameRoutes
  | typeof s3Routes
  | typeof snapshotRoutes
  | typeof transferRoutes
  | typeof treeRoutes
  | typeof maintenanceRoutes
>
