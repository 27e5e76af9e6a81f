import { join } from 'node:path'
import type { StepService, BackEnd } from '../../execution/index.ts'
import { submittedIdOf } from '../../protocol/index.ts'
import { JobActions, JobApi, JobResolver, KeptCancellations, SealedJobs, StaleJobs } from '../api/index.ts'
import { AbsentHolders } from '../peers/index.ts'
import { ResultService, SandboxFiles } from '../results/index.ts'
import { LazySavedFiles } from '../resume/index.ts'
import { SandboxCopies, SubmitterFiles } from '../staging/index.ts'
import type { JobLending } from '../lending/index.ts'
import type { Basis } from './basis.ts'
import type { Controller } from './controller.ts'
import type { Peers } from './peers.ts'
import type { Stores } from './stores.ts'

export interface Data extends Sandboxes {
  readonly results: ResultService
  readonly sandboxFiles: SandboxFiles
  readonly stale: StaleJobs
  readonly resolver: JobResolver
  readonly sealed: SealedJobs
  readonly cancellations: KeptCancellations
  readonly actions: JobActions
  readonly jobs: JobApi
}

interface Sandboxes {
  readonly submitterFiles: SubmitterFiles
  readonly savedFiles: LazySavedFiles
  readonly sandboxCopies: SandboxCopies
}

type Earlier = Basis &
  Stores &
  Peers &
  Controller & { readonly launcher: BackEnd; readonly steps: StepService; readonly lending: JobLending | undefined }

/** Builds what looks up jobs, and moves their units' files and results between nodes. */
export function createData(earlier: Earlier): Data {
  const { host, settings, agent, shutdown, units, launcher, logGroups, folders } = earlier
  const { common, controllers, remoteJobs, readers, check, client } = earlier
  const { self, nodes, trust, grid } = host
  const cancellations = new KeptCancellations(join(host.dataDir, 'cancellations'))
  const stale = new StaleJobs({
    cancellations,
    self,
    nodes,
    agent,
    launcher,
    logGroups,
    remoteJobs,
    backedUpIds: () => results.backedUpIds(),
  })
  const resolver = new JobResolver({ ...earlier, self, nodes })
  const sealed = new SealedJobs({ ...earlier, self, crypto: host.runtime.crypto })
  const { heirOf } = common
  const actions = new JobActions({ ...earlier, self, nodes, resolver, stale, cancellations, heirOf })
  const jobs = new JobApi({ ...earlier, nodes, trust, grid, actions, stale, sealed, heirOf }, resolver)
  const results: ResultService = new ResultService({
    host,
    self,
    agent,
    launcher,
    controllers,
    logGroups,
    remoteJobs,
    readers,
    check,
    folders,
    ...settings.results,
    keepMs: settings.keepMs,
    jobs,
    client,
    stale,
    localUnitIds: async (arrayId) => [
      ...new Set([...(await units.list()), ...(launcher.journals?.unitsOf(arrayId) ?? [])]),
    ],
  })
  shutdown.transfers.defer(() => results.stop())
  const sandboxFiles = new SandboxFiles({ router: results.router, remoteJobs, holders: new AbsentHolders(host) })
  return {
    ...createSandboxes(earlier, sealed),
    results,
    sandboxFiles,
    stale,
    resolver,
    sealed,
    cancellations,
    actions,
    jobs,
  }
}

function createSandboxes(earlier: Earlier, sealed: SealedJobs): Sandboxes {
  const { host, settings, agent, files, shutdown, controllers, remoteJobs, check } = earlier
  const { logGroups, folders, launcher, steps } = earlier
  const { dataDir } = host
  const submitterFiles = new SubmitterFiles({ host, files, controllers, check, remoteJobs, sealed })
  const savedFiles = new LazySavedFiles({
    root: join(dataDir, 'saved'),
    folders,
    host,
    launcher,
    controllers,
    view: (jobId) => agent.view(jobId) ?? logGroups.view(jobId),
    membersOf: (origin) => logGroups.currentReplicasOf(origin),
    find: (jobId) => agent.find(jobId),
    controls: (jobId) => agent.answersFor(submittedIdOf(jobId)),
    remoteJobs,
    check,
    bytesMax: settings.checkpointBytesMax,
    predatesDiskLimit: (jobId) => earlier.lending?.predatesDiskLimit(jobId) === true,
  })
  shutdown.background.defer(() => savedFiles.stop())
  const sandboxCopies = new SandboxCopies({ steps, launcher, savedFiles })
  return { submitterFiles, savedFiles, sandboxCopies }
}
