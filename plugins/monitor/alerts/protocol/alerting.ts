/**
 * Alerting without a leader or a quorum, because an alert matters most when machines are missing. Every node keeps the
 * same ledger of rules, alerts and notifications. It evaluates the rules on itself and on the machines that it sees as
 * down, and nodes exchange messages only when the ledger or the membership changes. See docs/design/management.md.
 */
import { Mutex, shape, type CallEnv, type ProtocolHost, type ShapeOf } from '../../../../overlay/index.ts'
import { BUILT_IN_RULES } from './built-in.ts'
import { Dispatcher } from './dispatcher.ts'
import { alertsWire, BATCH_COUNT_MAX, entryShape, type Entry, type SyncReply, type SyncRequest } from './entries.ts'
import { Evaluator } from './evaluator.ts'
import { Ledger } from './ledger.ts'
import { Machines, machineShape } from './machines.ts'
import { Observer, type Subject } from './observer.ts'
import type { AlertPorts } from './ports.ts'
import { Replicator } from './replicator.ts'

/** The interval between evaluations. A rule with a short duration lowers it to a quarter of that duration. */
const EVALUATE_MS_MAX = 15_000
const EVALUATE_MS_MIN = 2_000
/** The pause after an evaluation, as a multiple of its length. It limits what members' rules can cost a machine. */
const REST_FACTOR = 50
const REST_MS_MAX = 30_000
/** The interval between checks while a delivery or an exchange is outstanding. */
const BUSY_MS = 1_000
/** How long changes are collected before they are handled. */
const BATCH_MS = 100
const PRUNE_MS = 600_000
/** How long a restarted node waits for its peers, which may have sent what its own ledger still lists as unsent. */
const SETTLE_MS = 30_000
const CALL = { timeoutMs: 5_000 }
const RETRY_MS = 60_000

export const storedStateShape = shape.record({
  format: shape.integer(1, 1),
  entries: shape.list(entryShape, Infinity),
  machines: shape.list(machineShape, Infinity),
})
export type StoredState = ShapeOf<typeof storedStateShape>

export class Alerting {
  readonly ledger: Ledger
  readonly machines: Machines
  readonly evaluator: Evaluator
  readonly dispatcher: Dispatcher
  readonly #env: CallEnv<SyncRequest, SyncReply>
  readonly #ports: AlertPorts
  readonly #observer: Observer
  readonly #replicator: Replicator
  readonly #bridge: CellBridge
  readonly #saving = new Mutex()
  readonly #startedMs: number
  #woken = Promise.withResolvers<void>()
  #isUnsaved = false
  #isSaveFailing = false
  /** Whether this node has had the chance to learn what happened while it was down. */
  #isSettled = false
  #isStopped = false
  #spreadDigest = 0
  #evaluateAtMs = 0
  #restUntilMs = 0
  #pruneAtMs = 0

  constructor(host: ProtocolHost, ports: AlertPorts, stored?: StoredState) {
    const env = (this.#env = host.serve(alertsWire, { answer: (_from, request) => this.#answer(request) }))
    const ledger = (this.ledger = new Ledger(env, ports.authority, () => {
      this.#isUnsaved = true
      this.#evaluateAtMs = 0
      this.#woken.resolve()
    }))
    for (const entry of stored?.entries ?? []) ledger.put(entry)
    const machines = (this.machines = new Machines(ports, ledger, stored?.machines ?? []))
    const replicator = (this.#replicator = new Replicator(env, ledger, machines))
    this.#ports = ports
    this.#startedMs = env.nowMs
    this.#bridge = new CellBridge(env, ports, ledger)
    this.#observer = new Observer(env, ports, ledger, machines)
    this.evaluator = new Evaluator(env, ledger, machines, ports.log)
    this.dispatcher = new Dispatcher({ env, ports, ledger, machines, replicator, save: () => this.#save() })
    ports.nodes.watch(() => this.#woken.resolve())
    // Sleeping rejects when the node stops.
    this.#run().catch(() => {})
  }

  /** Schedules another check of the ledger, after a change to the roster. */
  onRosterChange(): void {
    this.#pruneAtMs = 0
    this.#woken.resolve()
  }

  /** Brings the list of machines up to date. */
  refresh(): void {
    const change = this.machines.refresh(this.#env.self)
    if (change !== 'none') this.#isUnsaved = true
    if (change === 'urgent') this.#evaluateAtMs = 0
  }

  /** Writes the ledger to disk and to the neighbours. Reports which of these succeeded. */
  async flush(): Promise<{ readonly isSaved: boolean; readonly isCopied: boolean }> {
    this.refresh()
    const copies = this.#replicator.neighbours().map(({ id }) => this.#replicator.sync(id))
    return { isSaved: await this.#save(), isCopied: (await Promise.all(copies)).includes(true) }
  }

  /** Stops evaluating, and waits until the attempts in progress are recorded. */
  async stop(timeoutMs: number): Promise<void> {
    this.#isStopped = true
    this.refresh()
    await this.#env.sleep(timeoutMs, this.dispatcher.idle()).catch(() => {})
    await this.#save()
  }

  async #answer(request: SyncRequest): Promise<SyncReply> {
    const reply = this.#replicator.answer(request)
    if (request.type === 'exchange') await this.#save()
    return reply
  }

  async #run(): Promise<void> {
    for (await this.#env.sleep(BUSY_MS); !this.#isStopped; await this.#env.sleep(BATCH_MS)) {
      this.#woken = Promise.withResolvers()
      const delayMs = await this.#step().catch((error: unknown) => {
        this.#ports.log.warn({ error }, 'failed to evaluate the alert rules')
        return EVALUATE_MS_MAX
      })
      await this.#env.sleep(delayMs, this.#woken.promise)
    }
  }

  /** Does whatever is due, and returns the delay until the next step. */
  async #step(): Promise<number> {
    const { nowMs } = this.#env
    if (nowMs >= this.#pruneAtMs) {
      this.#pruneAtMs = nowMs + PRUNE_MS
      this.ledger.prune()
    }
    this.refresh()
    this.#isSettled ||= nowMs >= this.#startedMs + SETTLE_MS || this.#hasCaughtUp()
    // A join costs every node, so routine changes are saved with the next evaluation.
    const isDue = this.#env.nowMs >= this.#evaluateAtMs
    if (this.#isSettled && this.#untilEvaluationMs() === 0) await this.#evaluate()
    if (this.#isStopped) return 0
    const hasDeliveries = this.#isSettled && this.dispatcher.dispatch()
    if (this.#spreadDigest !== this.ledger.digest) this.#replicator.resetBackoff()
    this.#spreadDigest = this.ledger.digest
    const isSpreading = this.#replicator.spread()
    if (this.#isSettled) void this.#bridge.spread()
    if (this.#isUnsaved && (isDue || this.#evaluateAtMs === 0 || this.#isSaveFailing)) void this.#save()
    return hasDeliveries || isSpreading || !this.#isSettled ? BUSY_MS : this.#untilEvaluationMs()
  }

  #hasCaughtUp(): boolean {
    return this.ledger.digest === 0 || this.#replicator.hasSynced || this.machines.list().length === 1
  }

  async #evaluate(): Promise<void> {
    const subjects = await this.#observer.subjects()
    const startMs = this.#env.nowMs
    // After a restart, the machines that this node remembers seem dead until it has found them again.
    const isEarly = startMs < this.#startedMs + SETTLE_MS
    const isSought = ({ kind, id }: Subject): boolean => isEarly && kind === 'machine' && !this.#ports.nodes.get(id)
    await this.evaluator.evaluate(subjects.filter((subject) => !isSought(subject)))
    this.#evaluateAtMs = startMs + this.#intervalMs()
    this.#restUntilMs =
      this.#env.nowMs + Math.min(REST_MS_MAX, Math.max(BUSY_MS, REST_FACTOR * (this.#env.nowMs - startMs)))
  }

  #untilEvaluationMs(): number {
    return Math.max(0, Math.max(this.#evaluateAtMs, this.#restUntilMs) - this.#env.nowMs)
  }

  /** Unchanged built-in rules never shorten the interval, because every idle node would pay for that. */
  #intervalMs(): number {
    const durations = [...this.ledger.settings.rules.values()]
      .filter(({ name, definition }) => definition !== BUILT_IN_RULES.get(name))
      .map(({ definition }) => definition.forMs / 4)
    return Math.max(EVALUATE_MS_MIN, Math.min(EVALUATE_MS_MAX, ...durations))
  }

  /** Writes the state if it has changed. Returns false if that failed; the next step then tries again. */
  #save(): Promise<boolean> {
    return this.#saving.run(async () => {
      if (!this.#isUnsaved) return true
      this.#isUnsaved = false
      try {
        const entries = this.ledger.rows().map(({ entry }) => entry)
        await this.#ports.save({ format: 1, entries, machines: this.machines.list() })
        this.#isSaveFailing = false
      } catch (error) {
        if (!this.#isSaveFailing) this.#ports.log.warn({ error }, 'failed to store the alerts')
        this.#isUnsaved = this.#isSaveFailing = true
      }
      return !this.#isSaveFailing
    })
  }
}

/**
 * Carries rules, targets and silences between the cells of a large grid, by rumour mongering: each node passes a new
 * change to a few nodes of other cells, once. Alerts stay in the cell that watches their subject.
 */
class CellBridge {
  readonly #env: CallEnv<SyncRequest, SyncReply>
  readonly #ports: Pick<AlertPorts, 'findInOtherCells'>
  readonly #ledger: Ledger
  readonly #passed = new WeakSet<Entry>()
  #nextAtMs = 0

  constructor(env: CallEnv<SyncRequest, SyncReply>, ports: Pick<AlertPorts, 'findInOtherCells'>, ledger: Ledger) {
    this.#env = env
    this.#ports = ports
    this.#ledger = ledger
  }

  /** Passes on the changes that this run has not passed on yet. Never rejects. */
  async spread(): Promise<void> {
    const changes = this.#ledger.list('change').filter((change) => !this.#passed.has(change))
    if (changes.length === 0 || this.#env.nowMs < this.#nextAtMs) return
    this.#nextAtMs = this.#env.nowMs + RETRY_MS
    try {
      for (const peer of await this.#ports.findInOtherCells())
        for (let at = 0; at < changes.length; at += BATCH_COUNT_MAX) {
          const entries = changes.slice(at, at + BATCH_COUNT_MAX)
          this.#ledger.merge((await this.#env.call(peer, { type: 'exchange', entries, wanted: [] }, CALL)).entries)
        }
      for (const change of changes) this.#passed.add(change)
      this.#nextAtMs = 0
    } catch {
      // A later call tries other nodes.
    }
  }
}
