import type { Context, Workload } from '../workload.ts'
import { appends } from './appends.ts'
import { attachedRuns } from './attached-runs.ts'
import { edits } from './edits.ts'
import { files } from './files.ts'
import { interruptions } from './interruptions.ts'
import { jobs } from './jobs.ts'
import { objects } from './objects.ts'
import { permissions } from './permissions.ts'
import { publishing } from './publishing.ts'
import { quotas } from './quotas.ts'
import { rewrites } from './rewrites.ts'
import { s3 } from './s3.ts'
import { services } from './services.ts'
import { sqlite } from './sqlite.ts'
import { states } from './states.ts'
import { undelete } from './undelete.ts'

type Workloads = Readonly<Record<string, (context: Context) => Workload | Promise<Workload>>>

export const WORKLOADS: Workloads = {
  objects,
  files,
  edits,
  jobs,
  states,
  quotas,
  s3,
  services,
  rewrites,
  interruptions,
  appends,
  sqlite,
  publishing,
  undelete,
  permissions,
  runs: attachedRuns,
}
