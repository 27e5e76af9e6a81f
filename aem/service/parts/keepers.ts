import { jobNotFound, type JobEvent, type JobId, type JobView, type LogGroups } from '../../protocol/index.ts'
import type { VerifiedSubmission } from '../../protocol/index.ts'
import { auditedCheck } from '../auditing.ts'
import { FolderService } from '../folders/index.ts'
import { InputKeeper, InputSweep, KeeperChoice, KeptJobs, OnlyCopies } from '../keepers/index.ts'
import type { JobLending } from '../lending/index.ts'
import { lastingCheckWith } from '../logged-submission.ts'
import { AbsentHolders } from '../peers/index.ts'
import { InputReader } from '../staging/index.ts'
import type { Basis } from './basis.ts'
import { standingPortsOf, type Peers } from './peers.ts'
import type { Stores } from './stores.ts'

export interface Keepers {
  readonly folders: FolderService
  readonly keptJobs: KeptJobs
  readonly inputKeeper: InputKeeper
  readonly inputReader: InputReader
  readonly inputSweep: InputSweep
  readonly onlyCopies: OnlyCopies
}

interface Earlier extends Basis, Stores, Peers {
  readonly logGroups: LogGroups
  readonly firstEventOf: (jobId: JobId) => Promise<JobEvent | undefined>
  readonly submissionOf: (jobId: JobId) => Promise<VerifiedSubmission>
  readonly lending: () => JobLending | undefined
}

/** Builds what stores, copies, serves and deletes the folders, input files and secrets of jobs. */
export function createKeepers(earlier: Earlier): Keepers {
  const { host, settings, agent, shutdown, inputs, logGroups, controllers, remoteJobs, readers, lending } = earlier
  const { self, runtime } = host
  const check = auditedCheck(lastingCheckWith(host), host.audit)
  const holders = new AbsentHolders(host)
  const view = (jobId: JobId): JobView | undefined => agent.placedView(jobId) ?? logGroups.view(jobId)
  const replicasOf: LogGroups['replicasOf'] = (origin) => logGroups.replicasOf(origin)
  const ports = { ...earlier.common, ...standingPortsOf(host), runtime, replicasOf }
  const choice = new KeeperChoice({
    host,
    ports,
    roomBytes: () => (host.lending?.disk.jobsBytes ?? Infinity) - (lending()?.diskBytes ?? 0),
  })
  const sweep: InputSweep = new InputSweep({
    self,
    inputs,
    pins: () => folders.store.pins(),
    discardFolder: (jobId) => folders.discard(jobId),
    controlled: (jobId) => agent.view(jobId),
    logged: (jobId) => logGroups.view(jobId),
    replicates: (origin) => logGroups.currentReplicasOf(origin).includes(self),
    look: (jobId) => remoteJobs.look(jobId),
    isAnyNodeDown: () => holders.anywhere('a job log') !== undefined,
    clock: runtime,
  })
  const keptJobs = new KeptJobs({
    host,
    choice,
    remoteJobs,
    check,
    view,
    async statementOf(jobId) {
      const first = await earlier.firstEventOf(jobId)
      if (first?.type !== 'submitted' || first.statement === undefined) throw jobNotFound(jobId)
      return first.statement
    },
    controls: (jobId) => agent.view(jobId) !== undefined,
    isHeld: (jobId) => sweep.isNeeded(jobId),
    controllerOf: (origin) => agent.controllerOf(origin),
    replicasOf,
  })
  const folders: FolderService = new FolderService({
    ...settings.folders,
    host,
    controllers,
    check,
    view,
    submissionOf: earlier.submissionOf,
    choice,
    keptJobs,
    sweep,
    logGroups: () => logGroups,
    policyOf: earlier.policyOf,
    lending,
    sandboxBytesMax: settings.sandboxBytesMax,
  })
  shutdown.background.defer(() => folders.stop())
  const inputKeeper = new InputKeeper({
    self,
    inputs,
    keepFolder: (job) => folders.keep(job),
    choice,
    sweep,
    controllers,
    check,
    crypto: runtime.crypto,
  })
  const inputReader = new InputReader({ self, inputs, controllers, holders, keptJobs, readers, replicasOf })
  const onlyCopies = new OnlyCopies({ self, ports, sweep, view, remoteJobs, keptJobs, choice, inputKeeper })
  return { folders, keptJobs, inputKeeper, inputReader, inputSweep: sweep, onlyCopies }
}
