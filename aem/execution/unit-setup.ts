import { once } from 'node:events'
import { mkdir } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { RoostError, type PeerId } from '../../overlay/index.ts'
import type { GridFiles, JobSocket, Log } from '../../overlay/contract/index.ts'
import { diskError, isSafeName, resolveWithin } from '../disk/index.ts'
import type { PeerList, UnitId, UnitOrder } from '../protocol/index.ts'
import { Confinements, type Occupants } from './confinement.ts'
import { savedNumberOf, unitEnvironment } from './environment.ts'
import {
  fetchInputs,
  fetchRemoteInputs,
  INPUTS_TIMEOUT_MS,
  Staging,
  unpackSandbox,
  type FetchInput,
  type FetchSaved,
  type SandboxSource,
} from './staging/index.ts'
import { packEnvironment, type IsolatedView } from './isolation/index.ts'
import type { ExecutionMeans } from './host-capabilities.ts'
import { beginHere, type Begun, type ShimOptions } from './shim/index.ts'
import type { HostOf } from './peers.ts'
import { savableCommand } from './process-checkpointers.ts'
import { requireWanted, type Unit } from './unit.ts'
import { UnitDirectory } from './unit-directory.ts'
import { UnitSocket } from './unit-socket.ts'

export interface SetupDependencies {
  readonly self: PeerId
  /** Where the units' directories lie; made if missing. */
  readonly root: string
  readonly log: Log
  readonly fetchInput: FetchInput
  /** Without it no unit begins with a saved sandbox. */
  readonly fetchSaved?: FetchSaved
  /** Without it no unit begins with files of other jobs. */
  readonly sandboxSource?: SandboxSource
  /** Without it none begins with files of volumes. */
  readonly files?: GridFiles | undefined
  /** How programs reach a node; without it they are not told. */
  readonly hostOf?: HostOf
  /** What the machine gives to hold units (`findMeans`); nothing where absent. */
  readonly means?: ExecutionMeans
  /** Serves what a unit may ask of the daemon on a Unix socket at this path; without it units have none. */
  readonly serveJob?: (path: string, job: { readonly id: string; readonly unit: UnitId }) => Promise<JobSocket>
}

/** Puts together what a unit runs in, begins it there, and gives back what the system kept for it. */
export class UnitSetup {
  readonly #dependencies: SetupDependencies
  readonly #graceMs: number
  readonly #confinements: Confinements

  /** `graceMs`: between TERM and KILL at the time limit. */
  constructor(
    dependencies: SetupDependencies,
    graceMs: number,
    occupants: Occupants = { units: () => [], shelved: () => [] },
  ) {
    this.#dependencies = dependencies
    this.#graceMs = graceMs
    this.#confinements = new Confinements(dependencies.means ?? {}, occupants)
  }

  /** Why this node cannot run such a unit, in words. */
  objectionTo(order: UnitOrder): string | undefined {
    const { tool } = order.checkpoint ?? {}
    if (tool !== undefined && !this.#dependencies.means?.checkpointers?.includes(tool))
      return `this node has no ${tool}`
    return this.#confinements.objectionTo(order)
  }

  /** Makes its sandbox, with its input files, or as it was saved. Gives where it is to start. */
  async prepare(unit: Unit): Promise<string> {
    const { order } = unit
    unit.confinement = this.#confinements.confine(order)
    const directory = UnitDirectory.create(this.#dependencies.root, order)
    unit.directory = directory
    if (order.saved || order.checkpoint?.from) await this.#restore(unit)
    else await this.#fetchInputs(unit)
    await this.#contain(unit)
    requireWanted(unit)
    if (order.workdir === undefined) return directory.work
    return makeWorkdir(directory.work, order.workdir)
  }

  async #restore({ order, directory, confinement, preparation }: Unit): Promise<void> {
    const { fetchSaved } = this.#dependencies
    if (!fetchSaved) throw new RoostError('UNIT_FAILED', 'this node cannot fetch what was saved of it')
    const archive = directory!.archive(savedNumberOf(order)!)
    await fetchSaved(order, archive, preparation.signal)
    // As whom it was packed. What is not that user's is given to him later.
    if (confinement?.user) await directory!.give(confinement.user)
    await unpackSandbox(archive, directory!.work, confinement?.user)
    await directory!.removeArchives()
  }

  async #fetchInputs(unit: Unit): Promise<void> {
    const { order } = unit
    if (order.inputs.length === 0 && !order.remoteInputs?.length) return
    const staging = (unit.staging = new Staging(unit.directory!.work))
    const timeout = AbortSignal.timeout(INPUTS_TIMEOUT_MS)
    const signal = AbortSignal.any([unit.preparation.signal, timeout])
    try {
      await fetchInputs(order, staging, this.#dependencies.fetchInput, signal)
    } catch (thrown) {
      if (timeout.aborted)
        throw new RoostError('UNIT_FAILED', 'its input files did not come in time', { cause: thrown })
      throw thrown
    }
    const { sandboxSource: sourceOf, files } = this.#dependencies
    const means = { sourceOf, files, hasNetwork: unit.confinement?.hasNetwork ?? true }
    await fetchRemoteInputs(order, staging, means, unit.preparation.signal)
    unit.staging = undefined
  }

  /** An image may take minutes to unpack, and others wait for it, too: it is unpacked to the end, whether or not this unit still waits. */
  async #contain(unit: Unit): Promise<void> {
    const { order, confinement, directory, preparation } = unit
    if (confinement === undefined) return
    const contained = this.#confinements.contain(confinement, order, directory!.work)
    await Promise.race([contained, once(preparation.signal, 'abort')])
    requireWanted(unit)
    unit.confinement = await contained
    await directory!.writeConfinement(unit.confinement)
  }

  /** Begins its shim. */
  async begin(unit: Unit, cwd: string): Promise<Begun> {
    const { order, confinement } = unit
    const directory = unit.directory!
    const { means = {}, self } = this.#dependencies
    const isolator = confinement && means.isolator
    const [socket] = await Promise.all([this.#openSocket(unit), this.#makeCgroup(unit)])
    this.tellPeers(unit)
    if (confinement?.user) await directory.give(confinement.user)
    const env = unitEnvironment(order, { node: self, directory, socketPath: socket?.path, confinement })
    const outerPath = process.env['PATH'] ?? '/usr/bin:/bin'
    const { packed, unpack = [] } = isolator ? packEnvironment(env) : {}
    const isMemoryHeld = unit.cgroup !== undefined && means.cgroups?.powers.has('memory')
    const shim: ShimOptions = {
      dir: directory.path,
      path: isolator ? outerPath : env['PATH']!,
      timeMs: order.limits.timeMs,
      memoryBytes: isMemoryHeld ? undefined : order.limits.memoryBytes,
      graceMs: this.#graceMs,
      run: order.checkpoint?.tool === undefined ? order.run : savableCommand(order.run, order.checkpoint.tool),
      needsFiles: order.checkpoint?.tool !== undefined,
      ...(unit.cgroup && { cgroup: unit.cgroup.shimLines }),
      ...(isolator && { wrapper: [...isolator.wrap(viewOf(unit, cwd)), ...(confinement.image ? [] : unpack)] }),
    }
    if (unit.leasedUntilMs !== undefined) directory.lease(unit.leasedUntilMs)
    const outerEnv = isolator ? { ...packed, ROOST_SANDBOX: directory.work } : env
    const beginning = { shim, cwd, env: { ...outerEnv, PATH: outerPath } }
    return means.nursery ? means.nursery.begin(beginning) : beginHere(beginning)
  }

  /** Speaks again with a unit that has run on without the daemon. */
  async rejoin(unit: Unit): Promise<void> {
    await this.#openSocket(unit, unit.directory!.readSocketPath())
    this.tellPeers(unit)
  }

  /** Nobody waits for it to be known that a unit has ended until the grid knows that what it published is gone. */
  async endSocket(unit: Unit): Promise<void> {
    try {
      await unit.socket?.end()
    } catch (cause) {
      this.#dependencies.log.warn({ unit: unit.order.unitId, cause }, 'what a unit published could not be taken back')
    }
    unit.directory?.removeSocket()
  }

  async removeCgroup(unit: Unit): Promise<void> {
    try {
      await unit.cgroup?.remove()
    } catch (cause) {
      this.#dependencies.log.warn({ unit: unit.order.unitId, cause }, 'the control group of a unit is left behind')
    }
  }

  /** They are a help: a full disk ends no unit. */
  tellPeers({ order, directory }: Unit): void {
    const { hostOf = () => undefined, log } = this.#dependencies
    try {
      directory!.peers.write(order, hostOf)
    } catch (cause) {
      log.warn({ unit: order.unitId, cause }, 'a unit is not told where the others are')
    }
  }

  /** Which others a unit's job has now; what is older than what it knows is no news. `STORE_FAILED` where it has to be told again. */
  async regroup(unit: Unit, { asOf, peers, absent }: PeerList): Promise<void> {
    if (unit.lineupAsOf >= asOf) return
    const before = unit.lineupAsOf
    unit.lineupAsOf = asOf
    unit.order = { ...unit.order, peers, ...(absent && { absent }) }
    this.tellPeers(unit)
    try {
      await unit.directory!.keepOrder(unit.order)
    } catch (thrown) {
      unit.lineupAsOf = before
      throw diskError(thrown, 'which units the job has now could not be kept', 'STORE_FAILED')
    }
  }

  /** A unit that cannot have one runs without: most never ask the daemon for anything. */
  async #openSocket(unit: Unit, before?: string): Promise<UnitSocket | undefined> {
    const { serveJob, log } = this.#dependencies
    const { unitId, jobId } = unit.order
    if (serveJob === undefined) return undefined
    try {
      const { confinement } = unit
      const serve = (path: string): Promise<JobSocket> => serveJob(path, { id: jobId, unit: unitId })
      unit.socket = await UnitSocket.open(unit.directory!, serve, { isApart: confinement !== undefined, path: before })
      if (confinement?.user) await unit.socket.give(confinement.user)
    } catch (cause) {
      log.warn({ unit: unitId, cause }, 'the unit has no socket to the daemon')
    }
    return unit.socket
  }

  /** A unit that cannot have one runs without, and its memory is held as it is where there are none. */
  async #makeCgroup(unit: Unit): Promise<void> {
    const { means, log } = this.#dependencies
    if (!needsCgroup(unit.order)) return
    const { cores, limits, unitId } = unit.order
    const directory = unit.directory!
    try {
      unit.cgroup = await means?.cgroups?.make(basename(directory.path), { cores, ...limits })
      if (unit.cgroup) await directory.writeCgroup(unit.cgroup.record)
    } catch (cause) {
      log.warn({ unit: unitId, cause }, 'the unit has no control group')
    }
  }
}

/** Part by part: a sandbox that was saved may have links, through which nothing is made elsewhere. */
async function makeWorkdir(sandbox: string, workdir: string): Promise<string> {
  const leadsOut = new RoostError('UNIT_FAILED', 'its workdir leads out of the sandbox')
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
 * Entering a group makes the kernel wait for all processors, some 10 ms, half of what a short unit takes altogether. So a unit is in one only
 * where that changes something: it has a limit that only a group can hold, or was promised more of the processor than others.
 */
function needsCgroup({ limits, cores }: UnitOrder): boolean {
  return limits.memoryBytes !== undefined || limits.processesCount !== undefined || cores > 1
}

function viewOf({ directory, confinement, socket }: Unit, cwd: string): IsolatedView {
  const { work, tmp, view, peers } = directory!
  const { hasNetwork, user, image } = confinement!
  return {
    work,
    tmp,
    cwd,
    root: view,
    peersDirectory: peers.directory,
    socketDirectory: socket && dirname(socket.path),
    hasNetwork,
    user,
    imageRoot: image?.root,
  }
}
