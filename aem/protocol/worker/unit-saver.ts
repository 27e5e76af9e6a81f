import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { FINAL_COPY_MS, MOVE_AGAIN_MS, MOVE_LOOK_MS, shorten, WRITTEN_LOOK_MS } from '../base/index.ts'
import type { JobReply, JobRequest } from '../model/index.ts'
import {
  inBackground,
  isStopping,
  reasonOf,
  type JobContext,
  type Launcher,
  type Saver,
  type Saving,
} from '../ports/index.ts'
import type { UnitRecord } from './unit-record.ts'
import { evictionOf } from './eviction.ts'

/** How long a departing worker stays after a final copy, so that its reply is sent and logged. */
const REPLY_MS = 250

/**
 * The worker's side of checkpoints. It saves units on request, and asks controllers to migrate them when the node
 * drains.
 */
export class UnitSaver {
  readonly #context: JobContext
  readonly #ports: UnitSaverPorts
  #isMovingOut = false

  constructor(context: JobContext, ports: UnitSaverPorts) {
    this.#context = context
    this.#ports = ports
  }

  /** Starts saving a unit, or reports the progress. An earlier save must finish first, even if it was abandoned. */
  save(unit: UnitRecord, asked: JobRequest & { readonly type: 'save' }): JobReply {
    const { phase } = unit.status
    if (phase !== 'running' && phase !== 'exited') return { type: 'refused', reason: 'the unit has not started yet' }
    if (asked.changes && !unit.order.isResumable) return { type: 'refused', reason: 'the unit does not resume' }
    const { checkpoint, outcome } = unit.saving ?? {}
    // A final copy takes the number of a periodic one that was abandoned.
    const isFinal = asked.changes === 'final'
    const isRepeated = checkpoint === asked.checkpoint && unit.saving?.isFinal === isFinal
    if (isFinal) unit.finalCopyDueMs = this.#context.runtime.nowMs + (isRepeated && outcome ? REPLY_MS : FINAL_COPY_MS)
    if (isRepeated) return outcome ?? { type: 'saving' }
    if (unit.saving && !outcome) return { type: 'saving' }
    const saving: UnitRecord['saving'] = (unit.saving = { checkpoint: asked.checkpoint, isFinal, outcome: undefined })
    const work = this.#save(unit, asked).then((reply) => (saving.outcome = reply))
    inBackground(this.#context, unit.id, work)
    return { type: 'saving' }
  }

  async #save(
    unit: UnitRecord,
    { checkpoint, place, keepers: replicas, changes }: JobRequest & { type: 'save' },
  ): Promise<JobReply> {
    try {
      if (changes) return await this.#saveChanges(unit, { checkpoint, place, keepers: replicas })
      await this.#waitForStateWrite(unit).finally(() => (unit.isWritingState = false))
      requireNotEvicted(unit)
      const bytes = await this.#pack(unit, checkpoint)
      requireNotEvicted(unit)
      await this.#ports.saver.give(unit.id, { checkpoint, place, keepers: replicas })
      return { type: 'saved', bytes }
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      return { type: 'refused', reason: shorten(reasonOf(thrown)) }
    }
  }

  async #saveChanges(unit: UnitRecord, saving: Saving): Promise<JobReply> {
    const atMs = this.#context.runtime.nowMs
    const saved = await this.#ports.saver.saveChanges(unit.id, saving)
    const { snapshot, bytes } = saved
    if (unit.order.savesProgress && bytes > 0 && snapshot !== unit.lastChange?.snapshot)
      unit.lastChange = { snapshot, atMs }
    return { type: 'saved', ...saved }
  }

  async #pack(unit: UnitRecord, checkpoint: number): Promise<number> {
    unit.isBeingPacked = true
    try {
      return await this.#ports.saver.pack(unit.id, checkpoint)
    } finally {
      unit.isBeingPacked = false
    }
  }

  /** Sends the checkpoint signal, if any, and waits until the program exits or its time is up. */
  async #waitForStateWrite(unit: UnitRecord): Promise<void> {
    const { signal, withinMs = 0, tool } = unit.order.checkpoint ?? {}
    if (signal === undefined || unit.hasEnded) return
    const { runtime, sleep } = this.#context
    unit.isWritingState = true
    while (unit.isPaused && !unit.hasEnded) await sleep(WRITTEN_LOOK_MS)
    await this.#ports.launcher.signal(unit.id, signal)
    for (let untilMs = runtime.nowMs + withinMs; !unit.hasEnded && runtime.nowMs < untilMs;) {
      if (tool !== undefined && (await this.#ports.saver.hasToolFailed?.(unit.id)))
        throw new RoostError('UNIT_FAILED', `${tool} could not save the processes; see the unit's stderr`)
      await sleep(Math.min(WRITTEN_LOOK_MS, untilMs - runtime.nowMs))
      if (unit.isPaused) untilMs = runtime.nowMs + withinMs
    }
    // Without the saved processes, the job could not resume from this sandbox.
    if (tool !== undefined && !unit.hasEnded) throw new RoostError('UNIT_FAILED', 'timed out saving the processes')
  }

  /** Starts polling for a drain that requires migration, for as long as any unit could migrate. */
  watch(): void {
    if (this.#isMovingOut) return
    this.#isMovingOut = true
    inBackground(
      this.#context,
      this.#context.runtime.self,
      this.#moveOut().finally(() => (this.#isMovingOut = false)),
    )
  }

  async #moveOut(): Promise<void> {
    const movable = (): UnitRecord[] => [...this.#ports.units()].filter(isMovable)
    while (movable().length > 0) {
      const reason = this.#ports.movesOut()
      const { nowMs } = this.#context.runtime
      const asking = movable().filter(({ moveAskedMs = -Infinity }) => nowMs - moveAskedMs >= MOVE_AGAIN_MS)
      if (reason !== undefined) await Promise.all(asking.map((unit) => this.#move(unit, reason)))
      await this.#context.sleep(MOVE_LOOK_MS)
    }
  }

  /** Requests a migration. An accepted one may still fail, so it is repeated after `MOVE_AGAIN_MS`. */
  async #move(unit: UnitRecord, reason: string): Promise<void> {
    const origin = unit.order.controller
    const request = { type: 'unit-move', unitId: unit.id, home: origin, reason } as const
    try {
      const reply = await this.#context.ask(this.#ports.controllerOf(origin), request)
      if (reply.type === 'noted') unit.moveAskedMs = this.#context.runtime.nowMs
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
    }
  }
}

export interface UnitSaverPorts {
  readonly launcher: Pick<Launcher, 'signal'>
  readonly saver: Saver
  /** Returns all units in the worker's memory. */
  units(): Iterable<UnitRecord>
  controllerOf(origin: PeerId): PeerId
  /** Returns the reason why units must migrate away, if they must. */
  movesOut(): string | undefined
}

/** Throws if the unit was killed, perhaps while it was writing its state. The previous checkpoint is then safer. */
function requireNotEvicted(unit: UnitRecord): void {
  const eviction = evictionOf(unit)
  if (eviction !== undefined) throw new RoostError('UNIT_FAILED', eviction)
}

function isMovable({ order, status }: UnitRecord): boolean {
  return Boolean(order.checkpoint ?? order.savesProgress) && status.phase === 'running' && status.stopping === undefined
}
