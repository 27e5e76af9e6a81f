import type { PeerId } from '../../../overlay/index.ts'
import { FINAL_COPY_MS, MOVE_AGAIN_MS, MOVE_LOOK_MS, shorten } from '../base/index.ts'
import type { JobReply, JobRequest, RoundStep } from '../model/index.ts'
import { inBackground, isStopping, reasonOf, type JobContext, type Saver, type Saving } from '../ports/index.ts'
import type { UnitRecord } from './unit-record.ts'
import { CheckpointRound } from './checkpoint-round.ts'
import { requireNotEvicted } from './eviction.ts'
import { awaitStateWrite, prepareStateWrite } from './state-write.ts'

/** How long a departing worker stays after a final copy, so that its reply is sent and logged. */
const REPLY_MS = 250

/** The reply if only one of two successive controllers takes a checkpoint in steps. */
const CONTROLLER_CHANGED: JobReply = { type: 'refused', reason: 'another controller began the checkpoint' }

/**
 * The worker's side of checkpoints. It saves units on request, and asks controllers to migrate them when the node
 * drains.
 */
export class UnitSaver {
  readonly #context: JobContext
  readonly #ports: UnitSaverPorts
  readonly #rounds = new WeakMap<UnitRecord, CheckpointRound>()
  #isMovingOut = false

  constructor(context: JobContext, ports: UnitSaverPorts) {
    this.#context = context
    this.#ports = ports
  }

  /** Starts saving a unit, or reports the progress. An earlier save must finish first, even if it was abandoned. */
  save(unit: UnitRecord, asked: JobRequest & { readonly type: 'save' }): JobReply {
    const { phase } = unit.status
    const round = this.roundOf(unit)
    if (asked.step === 'abort') {
      if (round?.checkpoint === asked.checkpoint) round.abandon('the checkpoint was given up')
      return { type: 'noted' }
    }
    if (asked.step && (phase === 'confirmed' || phase === 'starting')) return { type: 'saving' }
    if (phase !== 'running' && phase !== 'exited') return { type: 'refused', reason: 'the unit has not started yet' }
    if (asked.changes && !unit.order.isResumable) return { type: 'refused', reason: 'the unit does not resume' }
    if (round && asked.checkpoint < round.checkpoint) return { type: 'refused', reason: 'a later checkpoint has begun' }
    if (round?.checkpoint === asked.checkpoint && !round.isRepeatable) {
      if (asked.step) return round.answer(asked, asked.step)
      round.abandon('the controller has changed')
      return CONTROLLER_CHANGED
    }
    round?.abandon('a later checkpoint has begun')
    if (round?.isOpen) return { type: 'saving' }
    return asked.step ? this.#joinRound(unit, asked, asked.step) : this.#saveAlone(unit, asked)
  }

  /** Returns a unit's part in its gang's last checkpoint. */
  roundOf(unit: UnitRecord): CheckpointRound | undefined {
    return this.#rounds.get(unit)
  }

  #joinRound(unit: UnitRecord, asked: JobRequest & { readonly type: 'save' }, step: RoundStep): JobReply {
    if (unit.saving?.checkpoint === asked.checkpoint) return CONTROLLER_CHANGED
    if (unit.saving && !unit.saving.outcome) return { type: 'saving' }
    const round = new CheckpointRound(this.#context, this.#ports.saver, unit, asked)
    this.#rounds.set(unit, round)
    return round.answer(asked, step)
  }

  #saveAlone(unit: UnitRecord, asked: JobRequest & { readonly type: 'save' }): JobReply {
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
      const snapshot = await this.#ports.saver.give(unit.id, { checkpoint, place, keepers: replicas })
      return { type: 'saved', bytes, snapshot, keepers: replicas }
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      await this.#ports.saver.discard?.(unit.id, checkpoint)
      return { type: 'refused', reason: shorten(reasonOf(thrown)) }
    }
  }

  async #saveChanges(unit: UnitRecord, saving: Saving): Promise<JobReply> {
    const atMs = this.#context.runtime.nowMs
    const saved = await this.#ports.saver.saveChanges(unit.id, saving)
    const { snapshot, bytes } = saved
    if (unit.order.savesProgress && bytes > 0 && snapshot !== unit.lastChange?.snapshot)
      unit.lastChange = { snapshot, atMs }
    return { type: 'saved', ...saved, keepers: saving.keepers }
  }

  async #pack(unit: UnitRecord, checkpoint: number): Promise<number> {
    unit.isBeingPacked = true
    try {
      return await this.#ports.saver.pack(unit.id, checkpoint)
    } finally {
      unit.isBeingPacked = false
    }
  }

  async #waitForStateWrite(unit: UnitRecord): Promise<void> {
    await prepareStateWrite(this.#context, this.#ports.saver, unit)
    await awaitStateWrite(this.#context, this.#ports.saver, unit)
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
  readonly saver: Saver
  /** Returns all units in the worker's memory. */
  units(): Iterable<UnitRecord>
  controllerOf(origin: PeerId): PeerId
  /** Returns the reason why units must migrate away, if they must. */
  movesOut(): string | undefined
}

function isMovable({ order, status }: UnitRecord): boolean {
  return Boolean(order.checkpoint ?? order.savesProgress) && status.phase === 'running' && status.stopping === undefined
}
