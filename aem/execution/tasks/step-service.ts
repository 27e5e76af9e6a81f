import type { Log } from '../../../overlay/contract/index.ts'
import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { UnitId } from '../../protocol/index.ts'
import { unitNotFound, type Unit } from '../unit.ts'
import type { SendToUnit, StepMessage } from './messages.ts'
import { spoolPathsOf } from './spool-paths.ts'
import type { StepAgent } from './step-agent.ts'

/** Keeps a `StepAgent` for each running unit with tasks. Its code is loaded with the first such unit. */
export class StepService {
  readonly #send: SendToUnit
  readonly #requeue: (unitId: UnitId) => Promise<void>
  readonly #log: Log
  readonly #agents = new Map<UnitId, StepAgent>()
  readonly #closing = new AbortController()

  constructor(send: SendToUnit, requeue: (unitId: UnitId) => Promise<void>, log: Log) {
    this.#requeue = requeue
    this.#send = send
    this.#log = log
  }

  /** Serves a unit until it ends. Call it before the unit starts, and again after a daemon restart. */
  async serve(unit: Unit): Promise<void> {
    const { order, directory, confinement } = unit
    if (!order.tasks || !directory) return
    const { StepAgent } = await import('./step-agent.ts')
    const ending = new AbortController()
    const ended = AbortSignal.any([ending.signal, this.#closing.signal])
    const spoolPath = spoolPathsOf(directory, confinement).outside
    const requeue = (): Promise<void> => this.#requeue(order.unitId)
    const agent = new StepAgent({ order, directory, spoolPath, send: this.#send, requeue, log: this.#log, ended })
    await agent.start()
    this.#agents.set(order.unitId, agent)
    void unit.ended.promise.finally(() => {
      ending.abort()
      this.#agents.delete(order.unitId)
    })
  }

  /** Handles a request from another unit of the same job. Throws `DENIED` for any other caller. */
  async receive(unitId: UnitId, peer: PeerId | undefined, message: StepMessage): Promise<object> {
    const agent = this.#agents.get(unitId)
    if (!agent) throw unitNotFound(unitId)
    return agent.receive(peer, message).catch((cause: Error) => {
      throw cause instanceof RoostError ? cause : new RoostError('UNIT_FAILED', cause.message, { cause })
    })
  }

  close(): void {
    this.#closing.abort()
  }
}
