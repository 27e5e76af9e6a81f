import { join } from 'node:path'
import { JobTrials, ModuleCatalog, StepService, type GpuMonitor, type BackEnd } from '../../execution/index.ts'
import { FILE_URL, type Capacity } from '../../protocol/index.ts'
import type { CreateBackEnd } from '../back-end.ts'
import { monitorGpus } from '../gpus.ts'
import { fullDiskCheck } from '../full-disk.ts'
import { JobLending } from '../lending/index.ts'
import { stepSender } from '../peers/index.ts'
import { UnitReach } from '../reach/index.ts'
import type { JobSettings } from '../settings.ts'
import { LocalUnitMeters } from '../unit-meters.ts'
import type { Basis } from './basis.ts'
import type { Controller } from './controller.ts'
import type { Data } from './data.ts'
import type { Machine } from './machine.ts'
import type { Peers } from './peers.ts'
import type { Stores } from './stores.ts'

export interface Worker {
  readonly launcher: ReturnType<CreateBackEnd>
  readonly steps: StepService
  readonly reach: UnitReach
  readonly trials: JobTrials | undefined
  readonly gpus: GpuMonitor | undefined
  readonly lending: JobLending | undefined
  readonly capacity: Capacity
  readonly meters: LocalUnitMeters
}

type Earlier = Basis & Stores & Machine & Peers & Controller

/** Builds what runs units. They get their files through `data`, which is built afterwards because it reads their sandboxes. */
export function createWorker(earlier: Earlier, data: () => Data): Worker {
  const { host, settings, agent, shutdown, controllers, sharing } = earlier
  const { self, log, dataDir } = host
  const steps = new StepService(stepSender(controllers), (unitId) => agent.requeueFrom(unitId), log)
  shutdown.transfers.defer(() => steps.close())
  const reach = new UnitReach({
    host,
    controllers,
    networkFor: (member) => earlier.isolation.networkFor(member),
    running: () => agent.running(),
    isBatch: settings.backEnd.kind === 'batch',
  })
  shutdown.transfers.defer(() => reach.stop())
  const launcher = earlier.createBackEnd({
    ...unitServicesOf(earlier, data),
    steps,
    hostOf: reach.hostOf,
    findPeerPort: reach.findPeerPort,
    gpuLoads: () => gpus,
    onExit: (unitId, exit) => {
      const devices = agent.unit(unitId)?.order.devices
      gpus?.released(devices)
      if (exit.kind !== 'exited' || exit.code !== 0) gpus?.suspect(devices)
      meters.exited(unitId)
      agent.unitExited(unitId, exit)
    },
  })
  shutdown.scheduler.defer(() => launcher.close())
  shutdown.scheduler.defer(() => sharing.stop())
  shutdown.scheduler.defer(() => agent.stop())
  const { capabilities } = launcher
  const trials = capabilities && new JobTrials({ self, log, capabilities, root: join(dataDir, 'trials') })
  const gpus: GpuMonitor | undefined =
    settings.backEnd.kind === 'batch'
      ? undefined
      : monitorGpus(host, () => agent.running(), {
          settings: settings.gpus,
          tester: host.isClient ? undefined : trials,
          otherGrids: () => sharing.ledger?.others ?? [],
        })
  shutdown.scheduler.defer(() => gpus?.stop())
  const lending = createLending(earlier, { launcher, gpus }, data)
  shutdown.scheduler.defer(() => lending?.stop())
  const capacity = lending ?? capacityOf(settings, launcher)
  const meters: LocalUnitMeters = new LocalUnitMeters({
    runtime: host.runtime,
    capacity,
    agent,
    launcher,
    show: (prefix, call) => data().jobs.show(prefix, call),
  })
  return { launcher, steps, reach, trials, gpus, lending, capacity, meters }
}

/** Returns what a back end calls to set up a unit and to answer it. */
function unitServicesOf(
  { host, agent, files, cipher, sealCipher, controllers, folders, inputReader }: Earlier,
  data: () => Data,
): Omit<Parameters<CreateBackEnd>[0], 'onExit'> {
  return {
    folders,
    async answerParent(order, request): Promise<Response | undefined> {
      const { ParentSocket } = await import('../children/index.ts')
      return new ParentSocket({ host, agent, controllers, folders, sealCipher }).answer(order, request)
    },
    modules: new ModuleCatalog(),
    fetchInput: inputReader.fetch,
    cipher,
    restoreCheckpoint: async (unit, user, signal) =>
      (await data().savedFiles.load()).checkpoints.restore(unit, user, signal),
    restoreFiles: async (unit, earlier, signal) => (await data().savedFiles.load()).restore(unit, earlier, signal),
    inheritResults: (order, directory, signal, waiter) => data().results.inherit(order, directory, signal, waiter),
    sandboxSource: (order, file) =>
      (FILE_URL.test(file.url) ? data().submitterFiles : data().sandboxFiles).source(order, file),
    files,
    coresOf: (node) => {
      const attributes = host.nodes.get(node)?.attributes
      const cores = attributes?.['JobCores'] ?? attributes?.['Cores']
      return typeof cores === 'number' ? cores : undefined
    },
  }
}

function createLending(
  { host, settings, agent, processLimits, folders }: Earlier,
  { launcher, gpus }: Pick<Worker, 'launcher' | 'gpus'>,
  data: () => Data,
): JobLending | undefined {
  const { lending, log, dataDir } = host
  if (!lending) return undefined
  return new JobLending({
    lending,
    log,
    dataDir,
    launcher,
    owner: () => host.trust.user,
    gpus,
    processLimits,
    capacity: capacityOf(settings, launcher),
    graceMsMax: settings.graceMsMax,
    isDiskFull: fullDiskCheck(dataDir, host.runtime),
    agent: () => agent,
    backUpAgain: (unitId) => data().results.backUpAgain(unitId),
    handOver: (unitId) => data().results.mover.handOver(unitId),
    noteLoss: (unitId) => data().results.noteLoss(unitId),
    isBackedUp: (unitId) => data().results.isBackedUp(unitId),
    copiesInTransit: () => data().savedFiles.inTransit(),
    discard: (unitId) => agent.discard(unitId),
    shrinkMemberCaches: async (wantedBytes, neededBytes) => launcher.shrinkMemberCaches?.(wantedBytes, neededBytes),
    clearCaches: async () =>
      void (await Promise.all([
        launcher.clearCaches?.(),
        folders.clear(),
        data().savedFiles.sweep(),
        data().results.trim(),
      ])),
  })
}

/** Returns the allocatable capacity: the configured values, or else the back end's, which change if a cluster grows. */
function capacityOf({ cores, memoryBytes }: JobSettings, launcher: BackEnd): Capacity {
  return {
    get cores() {
      return cores ?? launcher.capacity.cores
    },
    get memoryBytes() {
      return memoryBytes ?? launcher.capacity.memoryBytes
    },
  }
}
