import type { Log } from '../../overlay/contract/index.ts'
import { mostOf, setupFailure, shorten, type UnitExit, type UnitId } from '../protocol/index.ts'
import type { Cgroup, OomKills } from './cgroup/index.ts'
import { discardFiles } from './disk-reserve/index.ts'
import type { BuildError } from './environments/index.ts'
import { releaseFolderPath } from './folder-path/index.ts'
import { warnOfStrayFiles } from './stray-files.ts'
import { blameInterruption } from './interruption.ts'
import { explainKernelKill } from './kernel-kills.ts'
import { destroyTicket } from './kerberos/index.ts'
import { blameSuspend } from './machine-sleep.ts'
import { usedBy } from './metering/index.ts'
import { adoptSynced, DISCARDED_REASON, isDiscarded, mayBeTruncated } from './results/index.ts'
import { endProcesses } from './suspension.ts'
import { type Remover, signalGroup } from './system/index.ts'
import type { UnitDirectory } from './unit-directory.ts'
import type { UnitSetup } from './unit-setup.ts'
import type { Unit } from './unit.ts'
import { unlinkShortTmp } from './short-tmp.ts'

/** Releases the processes, cgroup, socket and mounts of local units that have ended or could not start. */
export class UnitTeardown {
  readonly #setup: UnitSetup
  readonly #log: Log
  readonly #oomKills: OomKills

  constructor(setup: UnitSetup, log: Log, oomKills: OomKills) {
    this.#oomKills = oomKills
    this.#setup = setup
    this.#log = log
  }

  /** Ends a unit whose shim has finished or died, and returns its exit status. Its files are kept. */
  async end(unit: Unit, whyVanished = 'its shim was killed'): Promise<UnitExit> {
    this.#markEnded(unit)
    const directory = unit.directory!
    const { attached } = unit.order
    try {
      adoptSynced(directory)
    } catch (cause) {
      this.#log.warn({ unit: unit.order.unitId, cause }, 'failed to take over a unit that has ended without a daemon')
    }
    let exit = directory.readExit() ?? directory.readVerdict()
    const isReaped = exit !== undefined && exit.kind !== 'vanished'
    if (exit === undefined) {
      const neverRan = directory.claim()
      if (!neverRan && !attached) await this.#killOrphans(unit.order.unitId, directory, unit.cgroup)
      const vanished = attached ? `process ${attached.pid} has ended` : `${whyVanished}; the exit status is unknown`
      exit = neverRan
        ? setupFailure('its shim did not start; the machine may be out of memory or processes')
        : { kind: 'vanished', reason: vanished }
      await directory.writeExit(exit).catch((cause: unknown) => {
        this.#log.warn({ unit: unit.order.unitId, cause }, 'failed to record the exit status of a vanished unit')
      })
    }
    exit = blameSuspend(explainKernelKill(blameInterruption(exit, unit), unit, this.#oomKills), unit)
    // The exit record may have reached the disk without the files that the unit wrote.
    if (exit.kind === 'exited' && mayBeTruncated(directory))
      exit = { kind: 'vanished', reason: 'the machine was restarted before its results were known to be on disk' }
    const losesFiles = isDiscarded(directory)
    if (losesFiles) exit = { kind: 'signalled', signal: 'KILL', reason: DISCARDED_REASON }
    else warnOfStrayFiles(unit)
    unit.usage = usedBy(directory.readUsage(), unit.meter?.usage, unit.cgroup?.usage())
    const memoryBytes = unit.memoryLimit?.killedAtBytes
    if (memoryBytes !== undefined) unit.usage = mostOf(unit.usage, { memoryBytes })
    unit.cleared = this.#setup.removeCgroup(unit)
    void this.#setup.endSocket(unit)
    void unlinkShortTmp(directory)
    void directory.trim()
    if (unit.order.mounts) {
      exit = await this.#setup.mounts.settle(directory, exit)
      await this.#setup.keepMountedLogs(unit.order, directory)
    }
    if (losesFiles) await this.discardFiles(unit)
    else if (unit.order.folder) await this.#setup.folders.release(unit, { isReaped })
    unit.ended.resolve()
    return exit
  }

  /** Removes a unit whose preparation has failed. */
  async abandon(unit: Unit, remover: Remover): Promise<void> {
    this.#markEnded(unit)
    await this.#setup.endSocket(unit)
    await this.#setup.removeCgroup(unit)
    if (unit.directory) await unlinkShortTmp(unit.directory)
    if (unit.directory) await this.#setup.mounts.release(unit.directory)
    await unit.directory?.removeInBackground(remover).catch(() => {})
    unit.ended.resolve()
  }

  /** Removes a unit that an earlier daemon did not finish starting. */
  async discard(unitId: UnitId, directory: UnitDirectory, cgroup: Cgroup | undefined): Promise<void> {
    if (directory.isClaimed) await this.#killOrphans(unitId, directory, cgroup)
    await cgroup?.remove().catch(() => {})
    // A mount may need the daemon's API, which opens only after recovery.
    void this.#setup.mounts.release(directory)
    await unlinkShortTmp(directory)
    directory.remove()
  }

  /** Deletes the files and empties the cache of a killed unit that has filled the disk. Never rejects. */
  async discardFiles({ order, directory, cache }: Unit): Promise<void> {
    try {
      await Promise.all([discardFiles(directory!), cache && this.#setup.caches?.emptyOne(cache.source)])
    } catch (cause) {
      this.#log.warn({ unit: order.unitId, cause }, 'failed to delete the files of a unit that has filled the disk')
    }
  }

  #markEnded(unit: Unit): void {
    unit.state = 'ended'
    destroyTicket(unit, this.#log)
    try {
      releaseFolderPath(unit)
    } catch (cause) {
      this.#log.warn({ unit: unit.order.unitId, cause }, 'failed to remove the link to the folder of a unit')
    }
  }

  /**
   * Kills a unit whose shim died without an exit record. It must not keep running, because it may be restarted
   * elsewhere.
   */
  async #killOrphans(unitId: UnitId, directory: UnitDirectory, cgroup: Cgroup | undefined): Promise<void> {
    directory.declareDead()
    const group = directory.group
    try {
      await endProcesses(directory, cgroup)
    } catch (cause) {
      this.#log.warn({ unit: unitId, cause }, 'failed to kill all processes of a unit')
    }
    if (group) signalGroup(group, 'SIGKILL')
  }
}

/** Ends a unit whose environment could not be built, and keeps its directory for `roost logs`. Returns the error. */
export async function keepFailedBuild(unit: Unit, error: BuildError): Promise<BuildError> {
  unit.state = 'ended'
  unit.directory?.claim()
  await unit.directory?.writeExit({ kind: 'unstartable', reason: shorten(error.message) }).catch(() => {})
  unit.ended.resolve()
  return error
}
