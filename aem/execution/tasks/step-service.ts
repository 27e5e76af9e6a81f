import type { Log } from '../../../overlay/contract/index.ts'
import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { UnitId, UnitOrder } from '../../protocol/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { unitNotFound, type Unit } from '../unit.ts'
import type { SendToUnit, StepMessage } from './messages.ts'
import type { Ranks } from './ranks.ts'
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
    const secrets = Object.fromEntries(
      Object.entries(unit.secrets?.variables ?? {}).map(([name, value]) => [name, order.env[name] ?? value]),
    )
    const agent = new StepAgent({
      order,
      directory,
      secrets,
      spoolPath,
      send: this.#send,
      requeue,
      log: this.#log,
      ended,
    })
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

  /** Returns whether a unit's daemon is copying files to or from the job's other nodes. */
  isCopyingFiles(unitId: UnitId): boolean {
    return this.#agents.get(unitId)?.isCopyingFiles ?? false
  }

  /** Finds the ranks that run in a unit, and their handlers for a signal. */
  async findRanks(order: UnitOrder, directory: UnitDirectory, signal: string): Promise<Ranks> {
    return new (await import('./ranks.ts')).Ranks(order, directory, signal)
  }

  close(): void {
    this.#closing.abort()
  }
}
