import { Mutex, RoostError } from '../../../overlay/index.ts'
import { SAVE_SILENCE_MS, shorten, Waker, WRITTEN_LOOK_MS } from '../base/index.ts'
import { CHECKPOINTED_CODE } from '../jobspec/index.ts'
import { describeExit, ROUND_STEPS, type JobReply, type RoundStep } from '../model/index.ts'
import { inBackground, isStopping, reasonOf, retryForever, type JobContext, type Saver } from '../ports/index.ts'
import { requireNotEvicted } from './eviction.ts'
import type { RequestOf } from './replies.ts'
import { awaitStateWrite, prepareStateWrite } from './state-write.ts'
import type { UnitRecord } from './unit-record.ts'

const SILENT = 'its node stopped waiting for a silent controller'

/**
 * One unit's part in a gang's checkpoint (`controller/checkpointer.ts`). Each step runs once, when it is first requested.
 * If the unit thaws early for any reason, all later requests are refused. So an accepted `store` proves that the unit
 * was frozen while every sandbox was captured.
 */
export class CheckpointRound {
  readonly checkpoint: number
  readonly #context: JobContext
  readonly #saver: Saver
  readonly #unit: UnitRecord
  readonly #wasRunning: boolean
  readonly #requested: Waker
  readonly #freezing = new Mutex()
  #request: RequestOf<'save'>
  #heardMs: number
  #requestedCount = 0
  #doneCount = 0
  #bytes: number | undefined
  #stored: { readonly snapshot: string; readonly keepers: RequestOf<'save'>['keepers'] } | undefined
  #failure: string | undefined
  #isFrozen = false
  #isWorking = true

  constructor(context: JobContext, saver: Saver, unit: UnitRecord, request: RequestOf<'save'>) {
    this.checkpoint = request.checkpoint
    this.#context = context
    this.#saver = saver
    this.#unit = unit
    this.#request = request
    this.#wasRunning = !unit.hasEnded
    this.#requested = new Waker(context.sleep)
    this.#heardMs = context.runtime.nowMs
    inBackground(context, unit.id, this.#run())
    inBackground(context, unit.id, this.#watchController())
  }

  /** Whether the round still uses the unit or its sandbox. */
  get isOpen(): boolean {
    return this.#isWorking || this.#isFrozen
  }

  /** Whether the round has timed out but can start again, because the unit never ran during it. */
  get isRepeatable(): boolean {
    return !this.#wasRunning && this.#failure === SILENT
  }

  /** Whether stopping the unit must kill it without a thaw: it is saved for a move, or has no command of its own. */
  get mustStayFrozen(): boolean {
    const isSaved = this.#doneCount === ROUND_STEPS.length
    return this.#isFrozen && this.#failure === undefined && (isSaved || this.#isHolder)
  }

  answer(request: RequestOf<'save'>, step: RoundStep): JobReply {
    if (request.place !== this.#request.place) this.abandon('the job was resized')
    if (this.#failure !== undefined) return { type: 'refused', reason: this.#failure }
    const count = ROUND_STEPS.indexOf(step) + 1
    this.#request = request
    this.#heardMs = this.#context.runtime.nowMs
    this.#requestedCount = Math.max(this.#requestedCount, count)
    this.#requested.wake()
    return this.#doneCount < count ? { type: 'saving' } : { type: 'saved', bytes: this.#bytes ?? 0, ...this.#stored }
  }

  /** Fails the round, and lets the unit continue. */
  abandon(reason: string): void {
    if (this.#failure !== undefined) return
    this.#failure = shorten(reason)
    this.#requested.wake()
    inBackground(this.#context, this.#unit.id, this.#thaw())
  }

  /** Notes that the unit is about to be resumed, so that it can handle TERM. */
  noteStop(): void {
    if (this.#isFrozen) this.abandon('the unit was stopped')
  }

  async #run(): Promise<void> {
    try {
      for (const step of ROUND_STEPS) {
        while (this.#failure === undefined && this.#requestedCount <= this.#doneCount)
          await this.#requested.wait(SAVE_SILENCE_MS)
        this.#requireSound()
        await this.#perform(step)
        this.#doneCount++
      }
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      this.abandon(reasonOf(thrown))
      await this.#saver.discard?.(this.#unit.id, this.checkpoint)
    } finally {
      this.#unit.isWritingState = false
      this.#isWorking = false
    }
  }

  async #perform(step: RoundStep): Promise<void> {
    const [saver, unit] = [this.#saver, this.#unit]
    const time = { runtime: this.#context.runtime, sleep: this.#sleep }
    switch (step) {
      case 'prepare':
        // A restart thaws the unit. One that had already ended can safely be saved again.
        if (saver.lastRoundOf(unit.id) >= this.checkpoint) throw new RoostError('UNIT_FAILED', 'its daemon restarted')
        if (this.#wasRunning) saver.recordRound(unit.id, this.checkpoint)
        return prepareStateWrite(time, saver, unit)
      case 'signal':
        return awaitStateWrite(time, saver, unit)
      case 'freeze':
        return this.#freeze()
      case 'capture':
        this.#bytes = await saver.pack(unit.id, this.checkpoint)
        return
      case 'store': {
        if (!this.#request.staysFrozen) await this.#thaw()
        const request = this.#request
        this.#stored = { snapshot: await saver.give(unit.id, request), keepers: request.keepers }
      }
    }
  }

  async #freeze(): Promise<void> {
    const unit = this.#unit
    // A unit that is being stopped would be resumed for its signals.
    while (unit.status.stopping !== undefined && !unit.hasEnded) await this.#sleep(WRITTEN_LOOK_MS)
    if (unit.hasEnded) return
    this.#isFrozen = unit.isBeingPacked = true
    unit.isWritingState = false
    await this.#freezing.run(() => this.#saver.freeze(unit.id))
    if (!unit.order.tasks) return
    do await this.#sleep(WRITTEN_LOOK_MS)
    while (this.#saver.isCopyingFiles?.(unit.id))
  }

  #thaw(): Promise<void> {
    const unit = this.#unit
    return this.#freezing.run(async () => {
      if (!this.#isFrozen) return
      await retryForever(this.#context, unit.id, async () => (unit.hasEnded ? undefined : this.#saver.thaw(unit.id)))
      this.#isFrozen = unit.isBeingPacked = false
    })
  }

  async #watchController(): Promise<void> {
    const { runtime, sleep } = this.#context
    while (this.isOpen) {
      const leftMs = this.#heardMs + SAVE_SILENCE_MS - runtime.nowMs
      if (leftMs <= 0) return this.abandon(SILENT)
      await sleep(Math.ceil(leftMs))
    }
  }

  readonly #sleep = async (ms: number): Promise<void> => {
    await this.#context.sleep(ms)
    this.#requireSound()
  }

  /** Throws if the round has failed, or if the program may have died while it wrote its state. */
  #requireSound(): void {
    if (this.#failure !== undefined) throw new RoostError('UNIT_FAILED', this.#failure)
    requireNotEvicted(this.#unit)
    const { order, unitEvents } = this.#unit
    const exit = unitEvents.find((event) => event.type === 'exited')?.exit
    if (!exit || !(this.#wasRunning || order.tasks)) return
    if (this.#isHolder && (exit.kind === 'exited' || exit.kind === 'signalled')) return
    if (exit.kind === 'exited' && (exit.code === CHECKPOINTED_CODE || (exit.code === 0 && !order.tasks))) return
    throw new RoostError('UNIT_FAILED', describeExit(exit))
  }

  get #isHolder(): boolean {
    return this.#unit.order.tasks !== undefined && this.#unit.order.index > 0
  }
}
