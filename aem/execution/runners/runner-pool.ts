import { diskError } from '../../data/disk/index.ts'
import {
  parseElementId,
  parseUnitId,
  type JournaledOutcome,
  type RangeJournal,
  type UnitId,
  type UnitOrder,
} from '../../protocol/index.ts'
import type { ExitRecord, JournalFile } from './journal-file.ts'
import { Runner, type RunnerHost, type RunnerOwner } from './runner.ts'

/** An idle runner has no allocation. It exits after one or two times this long. */
const IDLE_MS = 1_500
/** These keep the recovery of a journal to about a second. */
const ELEMENTS_COUNT_MAX = 50_000
const JOURNAL_BYTES_MAX = 256 * 1024 ** 2
/** How many more runners may be spent than reused before elements go back to sandboxes of their own. */
const WASTED_COUNT_MAX = 16

interface RunnerPoolHost extends RunnerHost {
  /** Gives an ended element a directory like that of any other unit. */
  extract(unitId: UnitId): void
  onRecorded(record: ExitRecord, data: readonly Uint8Array[]): void
  /** Closes the journal's file. */
  close(): Promise<void>
}

/** The runners of one range session, and its journal while that is being written. */
export class RunnerPool implements RangeJournal, RunnerOwner {
  readonly id: UnitId
  readonly #file: JournalFile
  readonly #host: RunnerPoolHost
  readonly #runners = new Set<Runner>()
  /** The idle runners, with the times since when. */
  #idle: { readonly runner: Runner; readonly sinceMs: number }[] = []
  readonly #unsettled = new Map<UnitId, JournaledOutcome>()
  readonly #timer = setInterval(() => this.#retireIdle(), IDLE_MS).unref()
  #endedCount = 0
  #wastedCount = 0
  #hasWarned = false

  constructor(id: UnitId, file: JournalFile, host: RunnerPoolHost) {
    this.id = id
    this.#file = file
    this.#host = host
  }

  get isFull(): boolean {
    return this.#endedCount >= ELEMENTS_COUNT_MAX || this.#file.bytes >= JOURNAL_BYTES_MAX
  }

  get isWorthwhile(): boolean {
    return this.#wastedCount < WASTED_COUNT_MAX
  }

  async claim(range: number, elements: readonly number[]): Promise<void> {
    try {
      this.#file.append({ type: 'claim', range, elements })
      await this.#file.sync()
    } catch (thrown) {
      throw diskError(thrown, 'cannot claim a range of array elements', 'STORE_FAILED')
    }
  }

  start(order: UnitOrder, leasedUntilMs: number | undefined): Promise<void> {
    if (order.items?.ownInput && order.folder?.snapshot) return this.#startWithOwnInputs(order, leasedUntilMs)
    if (this.#reuse(this.#takeIdle(), order, leasedUntilMs)) return Promise.resolve()
    const runner = new Runner(order, this.#host, this)
    this.#runners.add(runner)
    return runner.start(leasedUntilMs)
  }

  outcomeOf(unitId: UnitId): JournaledOutcome | undefined {
    return this.#unsettled.get(unitId)
  }

  detach(unitId: UnitId): void {
    if (this.#unsettled.has(unitId)) this.#host.extract(unitId)
    else this.#host.units.get(unitId)?.runner?.retire()
  }

  async sync(): Promise<void> {
    await this.#file.sync().catch((thrown: unknown) => {
      throw diskError(thrown, 'cannot store the results of array elements', 'STORE_FAILED')
    })
  }

  settle(unitIds: readonly UnitId[]): void {
    for (const unitId of unitIds) this.#unsettled.delete(unitId)
    try {
      if (unitIds.length > 0)
        this.#file.append({ type: 'settled', elements: unitIds.flatMap((id) => elementOf(id) ?? []) })
    } catch {
      // After a restart they are reported again, which changes nothing.
    }
  }

  async close(): Promise<void> {
    this.stop()
    await this.#host.close()
  }

  /** Lets all runners exit after their current elements. */
  stop(): void {
    clearInterval(this.#timer)
    for (const runner of this.#runners) runner.retire()
  }

  record(unitId: UnitId, record: ExitRecord, data: readonly Uint8Array[]): void {
    this.#file.append(record, data)
    this.#unsettled.set(unitId, record.outcome)
    this.#host.onRecorded(record, data)
    this.#endedCount++
  }

  claimWarning(): boolean {
    const isFirst = !this.#hasWarned
    this.#hasWarned = true
    return isFirst
  }

  onIdle(runner: Runner): void {
    this.#idle.push({ runner, sinceMs: performance.now() })
    this.#wastedCount--
  }

  onSpent(runner: Runner): void {
    this.#runners.delete(runner)
    this.#idle = this.#idle.filter((idle) => idle.runner !== runner)
    this.#wastedCount++
  }

  /**
   * Stages an element's inputs in an idle runner. Meanwhile a new runner stands in for the element, and so receives its
   * leases and signals. That one is started only if the element is acted on, or the staging fails or is slow.
   */
  async #startWithOwnInputs(order: UnitOrder, leasedUntilMs: number | undefined): Promise<void> {
    const [idle, fresh, beganMs] = [this.#takeIdle(), new Runner(order, this.#host, this), performance.now()]
    const { unit } = fresh
    unit.leasedUntilMs = leasedUntilMs
    this.#runners.add(fresh)
    this.#host.units.set(order.unitId, unit)
    await idle?.stage(unit)
    const isUndisturbed = this.#runners.has(fresh) && !unit.preparation.signal.aborted
    if (!isUndisturbed || performance.now() - beganMs >= IDLE_MS) idle?.retire()
    if (this.#reuse(idle, order, unit.leasedUntilMs)) this.#runners.delete(fresh)
    else await fresh.start(unit.leasedUntilMs)
  }

  /** Takes the idle runner that was last used. */
  #takeIdle(): Runner | undefined {
    this.#retireIdle()
    return this.#idle.pop()?.runner
  }

  /** Starts an element in an idle runner, or else retires that and returns false. */
  #reuse(runner: Runner | undefined, order: UnitOrder, leasedUntilMs: number | undefined): boolean {
    const filled = this.#host.setup.items.fillInCached(order)
    try {
      if (filled && runner?.canRun(order)) {
        runner.next(filled, leasedUntilMs)
        return true
      }
    } catch (cause) {
      this.#host.log.debug({ unit: order.unitId, cause }, 'a runner cannot be reused')
    }
    runner?.retire()
    return false
  }

  #retireIdle(): void {
    for (const { runner, sinceMs } of this.#idle) if (performance.now() - sinceMs >= IDLE_MS) runner.retire()
  }
}

/** Returns the array index of a unit that a range could have started. */
export function elementOf(unitId: UnitId): number | undefined {
  return unitId.endsWith('.1.0') ? parseElementId(parseUnitId(unitId)?.jobId ?? '')?.element : undefined
}
