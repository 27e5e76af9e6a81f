import { submittedIdOf, type JobId } from '../base/index.ts'
import { indexesOf } from '../jobspec/index.ts'
import type { Assignment } from '../model/index.ts'
import { inBackground, type JobContext, type WorkerPorts } from '../ports/index.ts'
import { RangeSession, type RangeHost } from './range-session.ts'
import type { RequestOf } from './replies.ts'
import { startOf, type UnitRecord } from './unit-record.ts'

/** An element that succeeds within this time starts a session. Longer ones gain little from ranges. */
const SHORT_MS_MAX = 1_000
/** The most arrays whose ranges one node holds. The others are placed element by element. */
const SESSIONS_COUNT_MAX = 16
/** A session that started fewer elements was not worth its requests, so the next one waits for `REST_MS`. */
const USEFUL_COUNT_MIN = 16
const REST_MS = 5_000

/** Opens a session for each array whose elements are short, and shares the node's free cores between the sessions. */
export class RangeSessions {
  readonly #context: JobContext
  readonly #ports: WorkerPorts
  readonly #host: RangeHost & { shareOf(owner: string): number }
  readonly #sessions = new Map<JobId, RangeSession>()

  constructor(context: JobContext, ports: WorkerPorts, host: RangeHost & { shareOf(owner: string): number }) {
    this.#context = context
    this.#ports = ports
    this.#host = host
  }

  /** Handles the end of any unit, after its resources have been released. */
  ended(unit: UnitRecord): void {
    const { invitation } = unit
    const arrayId = submittedIdOf(unit.order.jobId)
    const session = this.#sessions.get(arrayId)
    unit.invitation = undefined
    if (session) session.ended(unit)
    else if (invitation && this.#suitsRanges(unit)) inBackground(this.#context, arrayId, this.#run(arrayId, invitation))
    this.fill()
  }

  recall({ home, jobId, session: id, range, indexes }: RequestOf<'range-recall'>): void {
    const session = this.#sessions.get(jobId)
    if (session?.id === id && session.origin === home) session.recall(range, indexesOf({ indexes }))
  }

  #suitsRanges(unit: UnitRecord): boolean {
    const {
      order,
      status: { exit },
    } = unit
    const ranMs = this.#context.runtime.wallMs - (startOf(unit) ?? Infinity)
    const isShort = exit?.kind === 'exited' && exit.code === 0 && ranMs < SHORT_MS_MAX
    // Other nodes serve files for `statement` only to units that are in the job log.
    const isPlain = order.array !== undefined && order.peers.length === 1 && order.statement === undefined
    const canLease = this.#ports.launcher.holdsLeases && !this.#ports.isCluster
    return isShort && isPlain && canLease && this.#sessions.size < SESSIONS_COUNT_MAX
  }

  async #run(arrayId: JobId, assignment: Assignment): Promise<void> {
    const session = new RangeSession(assignment, this.#context, this.#ports, this.#host)
    this.#sessions.set(arrayId, session)
    await session.run()
    if (session.startedCount < USEFUL_COUNT_MIN) await this.#context.sleep(REST_MS)
    this.#sessions.delete(arrayId)
  }

  /** Starts elements while cores are free: by priority, then by their owners' fair share, and then in turn. */
  fill(): void {
    const { shareOf } = this.#host
    const inTurn = ({ standing: one }: RangeSession, { standing: other }: RangeSession): number =>
      other.priority - one.priority || shareOf(other.owner) - shareOf(one.owner) || one.activeMs - other.activeMs
    for (let hasStarted = true; hasStarted;)
      hasStarted = [...this.#sessions.values()].sort(inTurn).some((session) => session.startNext())
  }
}
