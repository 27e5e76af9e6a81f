import { readSecrets } from '../../execution/index.ts'
import type { JobPorts, ControllerPorts } from '../../protocol/index.ts'
import { announceEvent } from '../announce-event.ts'
import { auditedWorker, auditedRanges } from '../auditing.ts'
import { allNodesOf } from '../fit-check.ts'
import { fullDiskCheck } from '../full-disk.ts'
import { jobInputs, PublishedOutputs } from '../staging/index.ts'
import type { Parts } from './assemble.ts'
import { standingPortsOf } from './peers.ts'

/** Returns the ports through which the scheduler runs units on this machine. */
export function workerPortsOf(parts: Parts): JobPorts['worker'] {
  const { host, settings, files, common, check, cipher, units, registry } = parts
  const { launcher, capacity, gpus, lending, sharing, sandboxCopies, submitterFiles, results } = parts
  const { trust, dataDir } = host
  return {
    ...common,
    launcher,
    units: lending?.enforceStops(units) ?? units,
    registry,
    capacity,
    saver: sandboxCopies,
    keepResults: (order) => results.keep(order),
    releaseResults: (unitId, { isForced }) =>
      results.mover
        .handOver(unitId)
        .catch((error: unknown) => (isForced ? results.noteLoss(unitId) : Promise.reject(error))),
    results: results.port,
    secureResults: settings.results.requiresBackup ? (order) => results.secure(order) : undefined,
    publisher:
      files &&
      new PublishedOutputs(
        {
          files,
          submitterFiles,
          secretsOf: (order) => readSecrets(launcher.directoryOf(order.unitId), cipher).variables,
        },
        launcher,
      ),
    whenShared: sharing.whenShared,
    lending,
    gpus,
    isCluster: settings.backEnd.kind === 'batch',
    preempts: settings.preempts,
    keepMs: settings.keepMs,
    sponsorOf: (node) => trust.members?.sponsorOf(node) ?? node,
    observe: auditedWorker(check, host.audit),
    onRangeClaimed: auditedRanges(host.audit),
    isDiskFull: fullDiskCheck(dataDir, host.runtime),
    maintenance: () => host.maintenance.windows(),
  }
}

/** Returns the ports through which the scheduler controls jobs. */
export function controllerPortsOf(parts: Parts): ControllerPorts {
  const { host, files, common, localJobs, archive, remoteJobs } = parts
  const { logGroups, folders, fitCheck, growth, notifier, records } = parts
  const { trust } = host
  return {
    ...common,
    inputs: files && jobInputs(files, common),
    endGrant: files?.endGrant?.bind(files),
    jobs: localJobs.isClosed ? undefined : localJobs,
    interimJobs: () => localJobs.resumeInterim(),
    archive,
    isAdmin: (member) => trust.members?.get(member)?.role === 'admin',
    keeps: (jobId) => logGroups.keeps(jobId),
    ...standingPortsOf(host),
    replicasOf: (origin) => logGroups.replicasOf(origin),
    keepers: {
      isOverdue: (node) => logGroups.isOverdue(node),
      copy: (order) => parts.inputKeeper.order(order),
      copyCheckpoint: (order) => parts.savedFiles.order(order),
    },
    roundTripMsTo: (node) => host.links?.get(node).roundTripMs,
    reachedFrom: parts.reach.reachedFrom,
    folderWorkersOf: (job) => folders.prefetch.workersOf(job),
    allNodes: () => allNodesOf(host),
    remoteEnd: (jobId) => remoteJobs.end(jobId),
    remoteProgress: (jobId) => remoteJobs.progress(jobId),
    remoteJobsOf: (owner) => remoteJobs.unfinishedOf(owner),
    remoteReservation: (jobId) => remoteJobs.reservation(jobId),
    misfitOf: (description) => fitCheck.misfitOf(description),
    onJobEvent: (event, view) => {
      growth.grew(view.id)
      announceEvent(host, event, view)
      notifier.onJobEvent(view)
      if (event.type === 'submitted') records.submitted(view)
    },
  }
}
