import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Host } from '../../../overlay/contract/index.ts'
import { asRoostError, BoundedSet, RoostError, type PeerId } from '../../../overlay/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import { listMergedElements, UnitDirectory, type BackEnd } from '../../execution/index.ts'
import { parseUnitId, submittedIdOf, unitIdsIn, unitSetOf } from '../../protocol/index.ts'
import type { JobAgent, JobId, Lot, ResultStore, UnitId, UnitOrder, UnitSet } from '../../protocol/index.ts'
import { packUnit, type PackedBackup } from './backup-file.ts'
import { isBatched, type BackupSender } from './backup-sender.ts'

/** Results up to this size are backed up before their exit is reported. Larger ones give way to a fetch. */
export const PROMPT_BYTES_MAX = 100 * 1024 ** 2
/** Stands for no limit, and keeps sums of sizes exact. */
export const WHOLE_BYTES = 2 ** 50
/** How many units are remembered as having a second holder. Older ones count as having none. */
const SECURED_COUNT_MAX = 20_000

interface Dependencies {
  readonly host: Pick<Host, 'self' | 'dataDir' | 'runtime'>
  readonly agent: Pick<JobAgent, 'running' | 'controllerFor'>
  readonly launcher: Pick<BackEnd, 'orderOf' | 'directoryOf' | 'journals'>
  readonly sender: BackupSender
  readonly keepMs: number
  /** The largest results that get a backup, unless they must move. */
  readonly backupBytes: number
  isBeingRead(jobId: JobId): boolean
}

/** Some results on this node, of one worker and job. */
export interface HeldLot {
  readonly lot: Lot
  readonly units: UnitSet
}

/** The results of this node's finished units, as custody sees them. */
export class OwnResults implements Pick<ResultStore, 'held' | 'copy'> {
  /** The units whose results are known not to depend on this node. It only guides the disk limit's choices. */
  readonly secured = new BoundedSet<UnitId>(SECURED_COUNT_MAX)
  /** The backups that were packed when their units ended, until they have been sent. */
  readonly packed = new Map<UnitId, PackedBackup>()
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  lotOf(order: UnitOrder): Lot {
    const { host, agent } = this.#dependencies
    return { jobId: submittedIdOf(order.jobId), worker: host.self, controller: agent.controllerFor(order) }
  }

  async held({ jobId }: Lot, units: UnitSet): ReturnType<ResultStore['held']> {
    const { host, launcher, keepMs } = this.#dependencies
    const [running, slice, found] = [this.#running(), new TimeSlice(), [] as UnitId[]]
    for (const unitId of unitIdsIn(jobId, units)) {
      if (!running.has(unitId) && this.#orderOf(unitId)) found.push(unitId)
      if (slice.isOver) await slice.next()
    }
    // A unit's directory last changes when its exit is recorded. A journal is kept at least as long as the log assumes.
    const [first] = found
    const hasDirectory = first !== undefined && !launcher.journals?.find(first)
    const endedAtMs = hasDirectory ? (await stat(launcher.directoryOf(first).path)).mtimeMs : Infinity
    return { units: unitSetOf(found), untilMs: Math.floor(Math.min(endedAtMs, host.runtime.wallMs) + keepMs) }
  }

  /** Sends as many backups as it can, and then throws the first failure. */
  async copy(...[{ jobId }, units, to, options]: Parameters<ResultStore['copy']>): Promise<void> {
    const { sender } = this.#dependencies
    const [unitIds, delivery] = [[...unitIdsIn(jobId, units)], { to, mayDisplace: options.mayDisplace }]
    if (!unitIds.every((unitId) => this.packed.has(unitId))) await sender.requireRoom(0, delivery)
    const [small, failures] = [[] as PackedBackup[], [] as unknown[]]
    const send = async (backups: readonly PackedBackup[]): Promise<void> => {
      await sender.send(backups, delivery)
      for (const { order, isWhole } of backups) if (isWhole) this.secured.add(order.unitId)
    }
    for (const unitId of unitIds)
      try {
        const backup = this.packed.get(unitId) ?? (await this.#packWhole(unitId, to, options))
        if (isBatched(backup)) small.push(backup)
        else await send([backup])
      } catch (thrown) {
        failures.push(thrown)
        if (UNREACHABLE_CODES.has(asRoostError(thrown).code)) throw thrown
      }
    await send(small)
    if (failures.length > 0) throw failures[0]
  }

  /** Lists the units whose files are in a unit's directory, which can be an array's journal or hold merged elements. */
  unitsIn(unitId: UnitId): UnitId[] {
    const { launcher } = this.#dependencies
    const journaled = launcher.journals?.unitsIn(unitId)
    if (journaled) return [...journaled]
    const merged = (): UnitId[] =>
      unitId.includes('_') ? listMergedElements(unitId, launcher.directoryOf(unitId).path) : []
    try {
      return launcher.orderOf(unitId) ? [unitId, ...merged()] : []
    } catch (thrown) {
      // A power cut has damaged the unit's order, without which nothing of it can be served.
      if (asRoostError(thrown).code === 'UNIT_NOT_FOUND') return merged()
      throw thrown
    }
  }

  /** Lists the results of all finished units, or of one job's. */
  async list(jobId?: JobId): Promise<(HeldLot & { readonly owner: string })[]> {
    const { dataDir } = this.#dependencies.host
    const listed = await Promise.all(
      ['units', 'batch'].map((name) => UnitDirectory.list(join(dataDir, name)).catch(() => [])),
    )
    const wanted = listed.flat().filter(({ unitId }) => unitId.startsWith(jobId ?? ''))
    return this.lotsOf(wanted.flatMap(({ unitId }) => this.unitsIn(unitId)))
  }

  /** Groups those of these units that have finished. */
  lotsOf(unitIds: readonly UnitId[]): (HeldLot & { readonly owner: string })[] {
    const running = this.#running()
    const finished = unitIds.filter((unitId) => !running.has(unitId) && parseUnitId(unitId))
    return [...Map.groupBy(finished, submittedIdOf).values()].flatMap((ids) => {
      const readable = ids.find((id) => this.#orderOf(id))
      const order = readable && this.#orderOf(readable)
      return order ? { lot: this.lotOf(order), units: unitSetOf(ids), owner: order.owner } : []
    })
  }

  async #packWhole(unitId: UnitId, to: PeerId, { isMove, mayDisplace }: CopyOptions): Promise<PackedBackup> {
    const { launcher, sender, backupBytes, isBeingRead } = this.#dependencies
    const order = this.#orderOf(unitId)
    if (!order) throw new RoostError('UNIT_NOT_FOUND', `the files of unit ${unitId} have been deleted`)
    const outline = await packUnit(order, launcher, 0)
    if (!isMove && outline.wholeBytes > backupBytes)
      throw new RoostError('RESULTS_UNAVAILABLE', `the results of unit ${unitId} exceed plugins.aem.resultBackup`)
    if (outline.wholeBytes > PROMPT_BYTES_MAX) {
      if (!isMove && isBeingRead(submittedIdOf(unitId))) throw new RoostError('BUSY', 'the results are being fetched')
      await sender.requireRoom(outline.wholeBytes, { to, mayDisplace })
    }
    return outline.isWhole ? outline : packUnit(order, launcher, WHOLE_BYTES)
  }

  #running(): ReadonlySet<UnitId> {
    return new Set(this.#dependencies.agent.running().map(({ order }) => order.unitId))
  }

  #orderOf(unitId: UnitId): UnitOrder | undefined {
    try {
      return this.#dependencies.launcher.orderOf(unitId)
    } catch (thrown) {
      if (asRoostError(thrown).code === 'UNIT_NOT_FOUND') return undefined
      throw thrown
    }
  }
}

type CopyOptions = Parameters<ResultStore['copy']>[3]

const UNREACHABLE_CODES: ReadonlySet<string> = new Set(['PEER_UNREACHABLE', 'CONNECTION_LOST', 'CANCELLED'])
