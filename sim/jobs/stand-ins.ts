// The ports of a simulated node that lacks a feature. A simulation replaces those that it models.

import {
  jobNotFound,
  KEEP_MS,
  type CommonPorts,
  type ControllerPorts,
  type JobId,
  type WorkerPorts,
} from '../../aem/protocol/index.ts'

/** A grid without sealed jobs, policies, quotas, groups or named queues. */
export const UNRESTRICTED_GRID = {
  sealCipher: undefined,
  policy: undefined,
  lastingPolicy: undefined,
  quotas: undefined,
  heirOf: () => undefined,
  groupsOf: () => [],
  ownersOf: () => [],
  namedQueues: () => [],
} satisfies Partial<CommonPorts>

/** A machine that is always lent in full, and has no GPUs, volumes or result files. */
export const PLAIN_WORKER = {
  publisher: undefined,
  keepResults: undefined,
  releaseResults: undefined,
  results: undefined,
  secureResults: undefined,
  gpus: undefined,
  isCluster: false,
  sponsorOf: (node) => node,
  preempts: false,
  keepMs: KEEP_MS,
  maintenance: () => [],
  isDiskFull: () => false,
  lending: undefined,
  whenShared: () => {},
  onRangeClaimed: () => {},
} satisfies Partial<WorkerPorts>

/** A controller that knows nothing of other controllers' jobs, of distances or of data. */
export const PLAIN_CONTROLLER = {
  inputs: undefined,
  interimJobs: async () => undefined,
  archive: undefined,
  isAdmin: () => false,
  keeps: async () => false,
  replicasOf: () => [],
  keepers: undefined,
  folderWorkersOf: () => [],
  roundTripMsTo: undefined,
  reachedFrom: undefined,
  allNodes: () => undefined,
  isNodeRemoved: () => false,
  isNodeDead: () => false,
  isNodeLeaving: () => false,
  remoteEnd: rejectUnknownJob,
  remoteProgress: rejectUnknownJob,
  remoteReservation: rejectUnknownJob,
  remoteJobsOf: async () => [],
  misfitOf: undefined,
} satisfies Partial<ControllerPorts>

async function rejectUnknownJob(jobId: JobId): Promise<never> {
  throw jobNotFound(jobId)
}
