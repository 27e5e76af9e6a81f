import { once } from 'node:events'
import { mkdir } from 'node:fs/promises'
import { basename, dirname, join, relative } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { RoostError, type PeerId } from '../../overlay/index.ts'
import type { GridFiles, Host, JobSocket, Log } from '../../overlay/contract/index.ts'
import { diskError, isSafeName, resolveWithin } from '../data/disk/index.ts'
import {
  isRegistryImage,
  environmentToolOf,
  OUTPUT_STREAMS,
  type PeerList,
  type UnitOrder,
  type EarlierFiles,
  principalOf,
  withVolumeKeys,
} from '../protocol/index.ts'
import { confinedPrefix, Confinements, hasHostNetwork, transferLimitsOf, type ResidentUnits } from './confinement.ts'
import { UnitFolders, type FolderAccess } from './folders/index.ts'
import { savedNumberOf, unitEnvironment, folderOf } from './environment.ts'
import { assignFolderPath, rejoinFolderPath, warnOfMovedBuilds } from './folder-path/index.ts'
import { withGpuAccess } from './gpus/index.ts'
import { claimTerminalPrefix, connectInside, consolePrefix, consoleRefusal, createConsole } from './exec/index.ts'
import {
  fetchInputs,
  fetchRemoteInputs,
  ItemLists,
  Staging,
  waitForHolders,
  type FetchInput,
  type SandboxSource,
  type Waiter,
} from './staging/index.ts'
import { destroyTicket, ticketVariables, type KerberosTickets } from './kerberos/index.ts'
import { hostWatchPrefix, isolatedWatchPrefix } from './exit-watch.ts'
import { runOf } from './command-line.ts'
import { leavesHelpers } from './leftovers.ts'
import {
  APPTAINER_STAND_IN_PATH,
  writeApptainerFiles,
  CONTAINER_ROOT,
  packEnvironment,
  pidPlaceOf,
  prepareOverlay,
  type IsolatedView,
  type UnitUser,
  prepareGuard,
} from './isolation/index.ts'
import type { HostCapabilities } from './host-capabilities.ts'
import { startShellShim, watchWrapper, type StartedShim, type ShimOptions } from './shim/index.ts'
import type { CoresOf, HostOf } from './peers.ts'
import { savableCommand } from './process-checkpointers.ts'
import { helperPath } from './system/index.ts'
import { redirectVariables, UnitLog } from './results/index.ts'
import { supervise, type ModuleCatalog, type StepService } from './tasks/index.ts'
import { requireNotCancelled, type Unit } from './unit.ts'
import { UnitDirectory, RUNNER_NAME } from './unit-directory.ts'
import { UnitSocket } from './unit-socket.ts'
import { volumeKeysOf, type DiskCipher } from '../secrets/index.ts'
import { addVolumeKeys, fetchSecrets, readSecrets } from './unit-secrets.ts'
import { readBuiltEnvironment, type Environments } from './environments/index.ts'
import { recordBaseline, restoreBaseline } from './results/index.ts'
import { hostViewOf, readMountRecord, UnitMounts } from './mounts/index.ts'
import { readSleptS } from './machine-sleep.ts'
import { MemberCaches, type CacheSettings } from './member-caches.ts'
import { linkShortTmp } from './short-tmp.ts'
import { writeAccountFiles } from './user-account.ts'
import { commandMounts, writeCommands } from './unit-commands.ts'

export interface SetupDependencies {
  readonly self: PeerId
  /** The parent of the unit directories. Created if missing. */
  readonly root: string
  readonly log: Log
  readonly fetchInput: FetchInput
  /** Required to run jobs that have secrets. */
  readonly cipher?: DiskCipher
  /** Required to run jobs with `env-from`. */
  readonly environments?: Environments | undefined
  /** Required to run jobs with `kerberos`. */
  readonly kerberos?: KerberosTickets | undefined
  /** Returns whether a member is the daemon's user. If absent, no process can be attached. */
  readonly isOwner?: (member: string) => boolean
  /** Required to run jobs that have a folder. */
  readonly folders?: FolderAccess
  /** If absent, members have no cache directories. */
  readonly caches?: CacheSettings
  /** The node's size limit for a sandbox. */
  readonly diskBytesMax?: number | undefined
  /** Required to start units from checkpoints. */
  readonly restoreCheckpoint?: (
    unit: { readonly order: UnitOrder; readonly directory: UnitDirectory },
    user: UnitUser | undefined,
    signal: AbortSignal,
  ) => Promise<void>
  /** Required to give a resumable job the files of its earlier attempts. */
  readonly restoreFiles?: (
    unit: { readonly order: UnitOrder; readonly directory: UnitDirectory },
    earlier: EarlierFiles,
    signal: AbortSignal,
  ) => Promise<void>
  /** Required to stage files from other jobs. */
  readonly sandboxSource?: SandboxSource
  /** Required to stage the results of earlier jobs. */
  readonly inheritResults?: (
    order: UnitOrder,
    directory: UnitDirectory,
    signal: AbortSignal,
    waiter: Waiter,
  ) => Promise<void>
  /** Required to stage files from volumes. */
  readonly files?: GridFiles | undefined
  /** Whether the machine's owner lets units mount volumes. */
  readonly allowsMounts?: boolean
  /** Resolves node addresses for the peer files, which have none without it. */
  readonly hostOf?: HostOf
  readonly coresOf?: CoresOf
  /** Required for `srun` inside units. */
  readonly steps?: StepService
  readonly modules?: ModuleCatalog
  /** The result of `probeHost`. Default: no capabilities. */
  readonly capabilities?: HostCapabilities
  /** Serves the job API on a Unix socket at `path`. If absent, units get no socket. */
  readonly serveJob?: Host['serveJob']
  /** Answers the further requests that a job with `children` can send to its socket. */
  readonly answerParent?: (order: UnitOrder, request: Request) => Promise<Response | undefined>
}

/** The residents of a back end whose units run in a batch system. */
const ON_OTHER_HOSTS: ResidentUnits = { units: () => [], unloaded: () => [] }

/** Prepares a unit's environment, starts it, and releases its system resources. */
export class UnitSetup {
  readonly folders: UnitFolders
  readonly mounts: UnitMounts
  readonly caches: MemberCaches | undefined
  readonly #dependencies: SetupDependencies
  readonly items: ItemLists
  readonly #graceMs: number
  readonly #confinements: Confinements
  readonly #residents: ResidentUnits

  /** `graceMs` is the delay between TERM and KILL at the time limit. */
  constructor(dependencies: SetupDependencies, graceMs: number, residents: ResidentUnits = ON_OTHER_HOSTS) {
    this.#dependencies = dependencies
    this.items = new ItemLists(dependencies.fetchInput)
    this.#graceMs = graceMs
    this.folders = new UnitFolders({ ...dependencies, isRemote: residents === ON_OTHER_HOSTS }, this.items)
    this.mounts = new UnitMounts(dependencies)
    this.caches =
      dependencies.caches && new MemberCaches(dependencies.caches, () => residents.units(), dependencies.log)
    this.#residents = residents
    this.#confinements = new Confinements(dependencies.capabilities ?? {}, residents)
  }

  /** Returns the reason why this node cannot run the unit, if there is one. */
  refusalFor(order: UnitOrder): string | undefined {
    const { tool } = order.checkpoint ?? {}
    if (tool !== undefined && !this.#dependencies.capabilities?.checkpointers?.includes(tool))
      return `this node has no ${tool}`
    if (order.kerberos && !this.#dependencies.kerberos) return 'this node gives jobs no Kerberos tickets'
    return (
      this.#dependencies.kerberos?.refusalFor(order) ??
      this.#environmentRefusalFor(order) ??
      consoleRefusal(order) ??
      this.mounts.refusalFor(order) ??
      this.#dependencies.modules?.refusalFor(order) ??
      this.#confinements.refusalFor(order)
    )
  }

  #environmentRefusalFor(order: UnitOrder): string | undefined {
    const { environments } = this.#dependencies
    if (!order.envFrom) return undefined
    if (!environments) return `this node cannot build environments with ${environmentToolOf(order.envFrom)}`
    return environments.refusalFor(order.envFrom, { isConfined: this.#confinements.isConfined(order) })
  }

  /** Returns whether a new unit with this order would be confined like a running one. */
  isConfinedAs({ confinement, order: { devices } }: Unit, order: UnitOrder): boolean {
    const termsOf = (one: Unit['confinement']): unknown =>
      one && [one.hasNetwork, one.user?.uid, one.guard, one.allowedPrivate, one.shares, one.unallocatedGpus]
    return isDeepStrictEqual(
      [termsOf(confinement), devices],
      [termsOf(this.#confinements.confine(order)), order.devices],
    )
  }

  /** Creates the sandbox from input files or a checkpoint. Returns the working directory. */
  async prepare(unit: Unit): Promise<string> {
    const { items, secrets } = unit.order
    const { signal } = unit.preparation
    if (items) unit.order = await waitForHolders(unit, signal, () => this.items.fillIn(unit.order, items, signal))
    unit.confinement = this.#confinements.confine(unit.order)
    const directory = UnitDirectory.create(this.#dependencies.root, unit.order, {
      name: unit.runner && RUNNER_NAME,
      isNested: !unit.confinement,
    })
    unit.directory = directory
    await prepareGuard(unit.confinement?.guard?.relay)
    if (secrets)
      unit.secrets = await waitForHolders(unit, signal, () =>
        fetchSecrets(unit, { input: secrets, directory }, this.#dependencies),
      )
    await addVolumeKeys(unit, directory)
    const { order } = unit
    if (order.folder) await this.folders.prepare(unit)
    if (order.saved || order.checkpoint?.from) await this.#restore(unit)
    else await this.#fetchInputs(unit)
    await this.#contain(unit)
    if (order.envFrom)
      await this.#dependencies.environments?.provide({
        unit,
        unitDirectory: directory,
        envFrom: order.envFrom,
        folder: folderOf(order, directory),
        units: () => this.#residents.units(),
      })
    if (this.#residents !== ON_OTHER_HOSTS) assignFolderPath(unit, directory, this.#residents.units())
    await this.#prepareResults(unit, directory)
    if (order.folder?.here && !order.array) warnOfMovedBuilds(unit, directory)
    await this.caches?.provide(unit)
    if (order.kerberos) await this.#dependencies.kerberos!.provide(unit)
    if (!needsLeftoverWatch(unit)) directory.markQuiet()
    if (order.devices?.length || order.seesGpus) await directory.markSlept(readSleptS())
    if (order.console) await createConsole(directory)
    requireNotCancelled(unit)
    if (order.folder?.mounted) return join(folderOf(order, directory), order.workdir ?? '')
    if (order.workdir === undefined) return folderOf(order, directory)
    return makeWorkdir(folderOf(order, directory), order.workdir)
  }

  /** Applies the results of earlier jobs, and records the state that the unit's own results are compared with. */
  async #prepareResults(unit: Unit, directory: UnitDirectory): Promise<void> {
    const { order, preparation } = unit
    const isRestored = savedNumberOf(order) !== undefined
    if (order.earlierJobs && !isRestored)
      await this.#dependencies
        .inheritResults?.(order, directory, preparation.signal, unit)
        .finally(() => requireNotCancelled(unit))
    if (order.earlierFiles) {
      // The files of earlier attempts come after the baseline, so that they count as results.
      await recordBaseline(directory, this.folders.contentsOf(unit))
      unit.activity = 'restoring the files of its previous attempt'
      await this.#dependencies.restoreFiles?.({ order, directory }, order.earlierFiles, preparation.signal)
      unit.activity = undefined
    }
    if (order.service) await (await import('./service-copy.ts')).prepareCopy(unit, directory)
    // Mount points are checked once no more files arrive, and are not results.
    if (order.mounts) await this.mounts.mount(unit, directory)
    if (!order.earlierFiles) await (isRestored ? restoreBaseline(directory) : this.folders.recordBaseline(unit))
  }

  async #restore({ order, directory, confinement, preparation }: Unit): Promise<void> {
    const { restoreCheckpoint } = this.#dependencies
    if (!restoreCheckpoint) throw new RoostError('UNIT_FAILED', 'this node cannot fetch checkpoints')
    await restoreCheckpoint({ order, directory: directory! }, confinement?.user, preparation.signal)
  }

  async #fetchInputs(unit: Unit): Promise<void> {
    const { order } = unit
    if (order.inputs.length === 0 && !order.remoteInputs?.length && !order.folder?.snapshot) return
    const staging = (unit.staging = new Staging(unit.directory!.work))
    const { signal } = unit.preparation
    await waitForHolders(staging, signal, () => this.folders.checkOut(unit))
    await fetchInputs(order, staging, this.#dependencies.fetchInput, signal)
    const { sandboxSource: sourceOf, files } = this.#dependencies
    const sources = {
      sourceOf,
      files,
      secrets: unit.secrets?.variables,
      ...transferLimitsOf(unit.confinement),
    }
    await fetchRemoteInputs(order, staging, sources, signal)
    unit.staging = undefined
  }

  /**
   * Prepares the container image. Unpacking can take minutes and is shared, so it continues even if this unit is
   * stopped.
   */
  async #contain(unit: Unit): Promise<void> {
    const { order, confinement, directory, preparation } = unit
    if (confinement === undefined) return
    const contained = isRegistryImage(order.container)
      ? this.#confinements.pull(confinement, unit, {
          isOwnUser: this.#dependencies.isOwner?.(principalOf(order)) === true,
        })
      : this.#confinements.contain(confinement, order, directory!.work)
    await Promise.race([Promise.allSettled([contained]), once(preparation.signal, 'abort')])
    requireNotCancelled(unit)
    unit.confinement = await withGpuAccess(await contained, order)
    await directory!.writeConfinement(unit.confinement)
  }

  /** Starts the unit's shim. */
  async begin(unit: Unit, realCwd: string): Promise<StartedShim> {
    const { order, confinement } = unit
    const directory = unit.directory!
    const { work, visibleWork } = directory
    const cwd = visibleWork === work ? realCwd : join(visibleWork, relative(work, realCwd))
    const { capabilities = {}, self } = this.#dependencies
    const isolator = confinement && capabilities.isolator
    const [socket] = await Promise.all([this.#openSocket(unit), this.#makeCgroup(unit)])
    this.writePeerFiles(unit)
    const overlay =
      order.overlay && confinement?.image && prepareOverlay(order.overlay, confinement.image, viewOf(unit, cwd))
    if (confinement?.user)
      await directory.changeOwner(confinement.user, { entersWork: !this.folders.isOwnedByUser(unit) })
    if (!confinement && order.checkpoint?.tool === undefined) linkShortTmp(directory)
    const env = unitEnvironment(order, {
      node: self,
      directory,
      socketPath: socket?.path,
      confinement,
      secrets: unit.secrets,
      environment: unit.environment,
      cachePath: unit.cache?.path,
      packages: capabilities.rules?.packages?.(),
      proxy: capabilities.rules?.proxyVariables?.(),
      hostOf: this.#dependencies.hostOf,
    })
    Object.assign(env, ticketVariables(unit))
    if (cwd !== realCwd) env['PWD'] = cwd
    const apptainer = isolator && !confinement.image ? capabilities.apptainer : undefined
    if (apptainer?.kind === 'fails') env['PATH'] += `:${APPTAINER_STAND_IN_PATH}`
    const outerPath = helperPath()
    // The job's variables must not affect a runner either, which unpacks them itself.
    const isPacked = Boolean(isolator ?? unit.runner)
    const { packed, unpack } = packEnvironment(isPacked ? env : {})
    const shim: ShimOptions = {
      dir: directory.path,
      path: isolator ? outerPath : env['PATH']!,
      timeMs: order.limits.timeMs,
      graceMs: this.#graceMs,
      run: order.checkpoint?.tool === undefined ? runOf(order) : savableCommand(runOf(order), order.checkpoint.tool),
      console: consolePrefix(order, directory, isolator !== undefined),
      affinity: capabilities.affinity?.prefix() ?? [],
      priority: capabilities.priority?.prefixFor(order),
      needsFiles: order.checkpoint?.tool !== undefined,
      ...(unit.cgroup && { cgroup: unit.cgroup.shimLines }),
      ...(order.mounts &&
        !isolator && {
          wrapper: watchWrapper(directory.path, [...hostViewOf(directory, cwd, watchPrefixOf(unit)), ...unpack]),
        }),
      ...(isolator && {
        wrapper: watchWrapper(directory.path, [
          ...confinedPrefix(
            isolator,
            confinement,
            {
              ...viewOf(unit, cwd),
              ...overlay,
              pidPlace: pidPlaceOf(order),
              prefix: [...watchPrefixOf(unit), ...claimTerminalPrefix(order)],
            },
            {
              cache: unit.cache,
              visibleWork,
              files: [
                ...writeAccountFiles(directory, confinement, { isolator, home: env['HOME'] ?? '' }),
                ...(apptainer ? writeApptainerFiles(apptainer, directory.path) : []),
              ],
            },
          ),
          ...(confinement.image || unit.runner ? [] : unpack),
        ]),
      }),
    }
    const supervised = {
      ...shim,
      ...supervise(unit, shim, this.#dependencies),
      ...(await unit.runner?.shimOptions(cwd)),
    }
    if (order.submitsJobs) writeCommands(unit, directory)
    if (order.tasks) await this.#dependencies.steps?.serve(unit)
    if (unit.leasedUntilMs !== undefined) directory.lease(unit.leasedUntilMs, order.frozenMsMax)
    const outerEnv = isPacked ? { ...packed, ROOST_SANDBOX: directory.work } : env
    // Only the wrapper can enter a mount.
    const beginning = {
      shim: supervised,
      cwd: order.mounts ? work : realCwd,
      env: { ...outerEnv, PATH: outerPath },
    }
    return capabilities.forkServer ? capabilities.forkServer.begin(beginning) : startShellShim(beginning)
  }

  /** Restores the secrets and software environment of a unit that was prepared before a daemon restart. */
  recoverVariables(unit: Unit): void {
    const { cipher, log } = this.#dependencies
    try {
      if (unit.order.envFrom && unit.directory) unit.environment = readBuiltEnvironment(unit.directory)
      // An ended unit may have lost its secrets already.
      if (unit.order.secrets && unit.directory && !unit.directory.readExit())
        unit.secrets = readSecrets(unit.directory, cipher)
      // An element that took over a runner has stored its order without them.
      if (unit.secrets) unit.order = withVolumeKeys(unit.order, volumeKeysOf(unit.secrets))
    } catch (cause) {
      log.warn({ unit: unit.order.unitId, cause }, 'failed to restore the variables of a unit')
    }
  }

  /** Copies the logs that an ended unit has written to its mounts. Never rejects, because they are in their volumes too. */
  async keepMountedLogs(order: UnitOrder, directory: UnitDirectory): Promise<void> {
    const { files, log } = this.#dependencies
    for (const stream of redirectVariables(order) ? OUTPUT_STREAMS : []) {
      let unitLog: UnitLog | undefined
      try {
        unitLog = new UnitLog(order, directory, stream, files)
        await unitLog.keepVolumeFile()
      } catch (cause) {
        log.warn({ unit: order.unitId, cause }, 'failed to copy a log from a mounted volume')
      } finally {
        unitLog?.close()
      }
    }
  }

  /** Restores the socket and peer files of a unit that survived a daemon restart. */
  async rejoin(unit: Unit): Promise<void> {
    this.caches?.rejoin(unit)
    if (this.#dependencies.kerberos) this.#dependencies.kerberos.rejoin(unit)
    else destroyTicket(unit, this.#dependencies.log)
    rejoinFolderPath(unit, unit.directory!)
    await this.#openSocket(unit, unit.directory!.readSocketPath())
    this.writePeerFiles(unit)
    await this.#dependencies.steps?.serve(unit)
  }

  /**
   * Closes the unit's socket and withdraws what it published. This can be slow, so reporting the exit does not wait for
   * it.
   */
  async endSocket(unit: Unit): Promise<void> {
    try {
      await unit.socket?.end()
    } catch (cause) {
      this.#dependencies.log.warn(
        { unit: unit.order.unitId, cause },
        'failed to withdraw the records that a unit published',
      )
    }
    unit.directory?.removeSocket()
  }

  async removeCgroup(unit: Unit): Promise<void> {
    try {
      await unit.cgroup?.remove()
    } catch (cause) {
      this.#dependencies.log.warn({ unit: unit.order.unitId, cause }, 'failed to remove the cgroup of a unit')
    }
  }

  /** Writes the peer files. Errors are only logged, so that a full disk does not fail the unit. */
  writePeerFiles({ order, directory }: Unit): void {
    const { hostOf = () => undefined, coresOf, log } = this.#dependencies
    try {
      directory!.peers.write(order, hostOf, coresOf)
    } catch (cause) {
      log.warn({ unit: order.unitId, cause }, 'failed to write the peer files of a unit')
    }
  }

  /** Applies a new peer list, ignoring stale ones. Throws `STORE_FAILED` if the update must be sent again. */
  async regroup(unit: Unit, { asOf, peers, absent }: PeerList): Promise<void> {
    if (unit.peerListAsOf >= asOf) return
    const before = unit.peerListAsOf
    unit.peerListAsOf = asOf
    unit.order = { ...unit.order, peers, ...(absent && { absent }) }
    this.writePeerFiles(unit)
    try {
      await unit.directory!.writeOrder(unit.order)
    } catch (thrown) {
      unit.peerListAsOf = before
      throw diskError(thrown, "cannot store the job's peer list", 'STORE_FAILED')
    }
  }

  /** Opens the unit's socket. On failure the unit runs without one, since most never use it. */
  async #openSocket(unit: Unit, before?: string): Promise<UnitSocket | undefined> {
    const { serveJob, answerParent, log } = this.#dependencies
    const { unitId } = unit.order
    if (serveJob === undefined) return undefined
    try {
      const { confinement } = unit
      // The daemon's own connection would lead to the owner's service on the port that the unit publishes.
      const connect = hasHostNetwork(confinement) ? undefined : connectInside.bind(undefined, unit)
      const { owner, loans = [], volumes = [] } = unit.order
      const grants = loans.filter(({ volume }) => volumes.includes(volume))
      const answer = unit.order.submitsJobs ? answerParent?.bind(undefined, unit.order) : undefined
      const serve = (path: string): Promise<JobSocket> =>
        serveJob(
          path,
          { id: unit.order.jobId, unit: unit.order.unitId, owner, ...(grants.length > 0 && { grants }) },
          connect,
          answer,
        )
      unit.socket = await UnitSocket.open(
        unit.directory!,
        (path) => unit.runner?.openSocket(path, serve) ?? serve(path),
        {
          isSeparate: confinement !== undefined,
          path: before,
        },
      )
      if (confinement?.user) await unit.socket.changeOwner(confinement.user)
    } catch (cause) {
      log.warn({ unit: unitId, cause }, 'failed to open the API socket of a unit')
    }
    return unit.socket
  }

  /** Creates the unit's cgroup if it needs one. On failure the daemon enforces its memory limit instead. */
  async #makeCgroup(unit: Unit): Promise<void> {
    const { capabilities, log } = this.#dependencies
    const isGuest = capabilities?.priority?.appliesTo(unit.order)
    if (!needsCgroup(unit.order) && !isGuest && !capabilities?.cgroups?.isLimited) return
    const { cores, unitId } = unit.order
    const limits = { ...unit.order.limits }
    const hasHelper = unit.runner !== undefined || watchPrefixOf(unit).length > 0
    if (hasHelper && limits.processesCount !== undefined) limits.processesCount++
    const directory = unit.directory!
    try {
      unit.cgroup = await capabilities?.cgroups?.make(basename(directory.path), { cores, isGuest, ...limits })
      if (unit.cgroup) await directory.writeCgroup(unit.cgroup.record)
    } catch (cause) {
      log.warn({ unit: unitId, cause }, 'failed to create the cgroup of a unit')
    }
  }
}

/**
 * Creates the working directory one component at a time, because a restored sandbox may contain links that lead
 * outside.
 */
async function makeWorkdir(sandbox: string, workdir: string): Promise<string> {
  const leadsOut = new RoostError('UNIT_FAILED', 'the working directory leads out of the sandbox')
  if (!isSafeName(workdir)) throw leadsOut
  const parts = workdir.split('/')
  for (const name of parts.map((_, index) => parts.slice(0, index + 1).join('/'))) {
    await mkdir(join(sandbox, name), { mode: 0o700 }).catch((thrown: NodeJS.ErrnoException) => {
      if (thrown.code !== 'EEXIST') throw thrown
    })
    if ((await resolveWithin(sandbox, name)) === undefined) throw leadsOut
  }
  return join(sandbox, workdir)
}

/**
 * Checks whether a unit has a limit or CPU share that needs a cgroup. Joining one takes about 10 ms, half of a short
 * unit's total time, so other units skip it.
 */
function needsCgroup({ limits, cores }: UnitOrder): boolean {
  return limits.memoryBytes !== undefined || limits.processesCount !== undefined || cores > 1
}

/** A runner reports the leftover processes of its elements itself. */
function needsLeftoverWatch({ order, runner }: Unit): boolean {
  return !runner && !leavesHelpers(order)
}

function watchPrefixOf(unit: Unit): string[] {
  // A runner records its elements' exit codes itself.
  if (unit.runner) return []
  if (!unit.confinement) return unit.order.mounts ? hostWatchPrefix() : []
  const proc = `${unit.confinement.image ? CONTAINER_ROOT : ''}/proc`
  return isolatedWatchPrefix(needsLeftoverWatch(unit) ? proc : undefined)
}

function viewOf(
  { order, environment, directory, confinement, socket }: Unit,
  cwd: string,
): Omit<IsolatedView, 'hasNetwork' | 'user' | 'imageRoot'> {
  const { work, tmp, view, peers } = directory!
  return {
    work,
    tmp,
    cwd,
    root: view,
    peersDirectory: peers.directory,
    socketDirectory: socket && dirname(socket.path),
    environmentDirectory: environment?.root,
    volumes: order.mounts && readMountRecord(directory!)?.binds,
    hostMounts: [...(confinement?.gpuAccess?.mounts ?? []), ...(order.submitsJobs ? commandMounts() : [])],
  }
}
