import { setTimeout as sleep } from 'node:timers/promises'
import { asRoostError, BoundedMap, RoostError, splitGroupId, type PeerId } from '../../../overlay/index.ts'
import {
  describeExit,
  describeUnavailableLog,
  elementEvents,
  exitCodeOf,
  hasElement,
  isJobId,
  isJobNumber,
  jobNumberOf,
  parseElementId,
  splitElement,
  submittedIdOf,
  unitIdOf,
  viewOf,
  workersOf,
  type JobAgent,
  type JobEvent,
  type JobId,
  type JobView,
  type StoredLog,
  type UnitStatus,
  type UnitView,
  upToEnd,
} from '../../protocol/index.ts'
import type { Job } from '../http/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'
import type { KeptCancellations } from './kept-cancellations.ts'
import { interruptionOf, type JobStatus } from './interruptions.ts'

/** How long a controller that seems to be up may take to answer. It covers a normal failover. */
const PATIENCE_MS = 4_000
/** How long the result of asking a controller is reused, because one command makes several requests. */
const PROBED_MS = 2_000
const PROBES_COUNT_MAX = 1_000
const KEPT_REASON = 'being cancelled: this machine keeps the request until the job has a controller again'

type KnownUnit = ReturnType<JobAgent['knownUnits']>[number]

type LoggedJob = Extract<StoredJob, { readonly view: JobView }>

/** A job from a replica of its log, or what its units on this node tell about it. */
export type StoredJob = ({ readonly view: JobView } | { readonly job: Job }) & { readonly status: JobStatus }

interface Dependencies extends Pick<
  ApiDependencies,
  'self' | 'nodes' | 'agent' | 'launcher' | 'logGroups' | 'remoteJobs'
> {
  readonly cancellations: Pick<KeptCancellations, 'of'>
  /** Lists the jobs of which this node holds result backups. */
  backedUpIds(): Promise<readonly JobId[]>
}

/** Finds what this node has of jobs whose controller cannot be reached, for requests that accept stale answers. */
export class StaleJobs {
  readonly #dependencies: Dependencies
  readonly #probes = new BoundedMap<JobId, Promise<RoostError | undefined>>(PROBES_COUNT_MAX)

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Returns undefined if the request should go to the controller as usual. Throws if the controller is unreachable and
   * this node has only results of the job, so that the caller falls back to them without a long search.
   */
  async find(
    text: string,
    { markStale }: Pick<ApiRequest, 'markStale'>,
  ): Promise<(StoredJob & { staleReason: string }) | undefined> {
    if (!markStale) return undefined
    const { agent, logGroups, backedUpIds } = this.#dependencies
    const { submitted, element } = splitElement(text)
    if (agent.view(submitted)) return undefined
    const logs = await logGroups.stored()
    const id = await this.#resolve(submitted, logs)
    if (id === undefined || (await agent.answersFor(id))) return undefined
    const stored = logs.find(({ log }) => log.log(id, 1, 1).length > 0)
    const units = stored ? [] : agent.knownUnits().filter(({ status }) => submittedIdOf(status.order.jobId) === id)
    if (!stored && units.length === 0 && !(await backedUpIds()).includes(id)) return undefined
    const failure = this.#mayHaveController(stored) ? await this.#probe(id) : noController(id)
    // A job that its origin has forgotten does not come back because a unit is left.
    const isForgotten =
      failure?.code === 'JOB_NOT_FOUND' && units.some(({ status }) => this.#isUp(status.order.controller))
    if (!failure || isForgotten) return undefined
    const job = jobOfUnits(units.filter(({ status }) => status.order.jobId === id + element))
    const found = stored ? this.#fromLog(stored, id + element) : job && this.#fromUnits(job)
    if (!found) throw failure
    markStale()
    return { ...found, staleReason: describeOutage(stored, units[0]?.status.order.controller, this.#dependencies) }
  }

  /** Returns whether this node has a job's log, and knows that too few of its voters are up. It asks no other node. */
  async lacksQuorum(text: string): Promise<boolean> {
    const { agent, logGroups } = this.#dependencies
    const { submitted } = splitElement(text)
    if (agent.view(submitted)) return false
    const stored = (await logGroups.stored()).find(({ log }) => log.log(submitted, 1, 1).length > 0)
    return stored !== undefined && !this.#mayHaveController(stored)
  }

  /** Names a job's log, if every voter that may be missing is one of the job's own machines. */
  async lostLogOf(view: JobView): Promise<Job['lostLog']> {
    const { logGroups, self } = this.#dependencies
    const stored = (await logGroups.stored()).find(({ origin }) => origin === view.controller)
    const workers = workersOf(view)
    const dead = stored?.voters.filter((peer) => peer !== self && workers.includes(peer)) ?? []
    if (dead.length === 0 || !stored?.voters.every((peer) => dead.includes(peer) || this.#isUp(peer))) return undefined
    return { name: splitGroupId(stored.id).name, dead }
  }

  /** Returns a job from this node's replica of its log, if no controller answers for it. */
  async withoutController(text: string): Promise<LoggedJob | undefined> {
    // Without a replica, the caller's own search says more about the outage.
    const found = await this.find(text, { markStale: () => {} }).catch(() => undefined)
    return found && 'view' in found ? found : undefined
  }

  /** Returns the events that this node has of a job or array. */
  async events(id: JobId, from = 1): Promise<readonly JobEvent[]> {
    return (await this.#dependencies.logGroups.stored()).flatMap(({ log }) => upToEnd(log.log(id, from)))
  }

  /** Returns the jobs that were submitted at the given nodes, and those of the nodes whose logs this node has. */
  async list(origins: ReadonlySet<PeerId>): Promise<{ jobs: StoredJob[]; replicated: ReadonlySet<PeerId> }> {
    const { agent, logGroups } = this.#dependencies
    const logs = (await logGroups.stored()).filter(({ origin }) => origins.has(origin))
    const fromLogs = logs.flatMap((stored) => stored.log.jobs().map((id) => this.#fromLog(stored, id)))
    const logged = new Set(fromLogs.map(({ view }) => view.id))
    const units = agent
      .knownUnits()
      .filter(({ status: { order } }) => origins.has(order.controller) && !logged.has(submittedIdOf(order.jobId)))
    const others = [...Map.groupBy(units, ({ status }) => status.order.jobId).values()].flatMap((some) => {
      const job = jobOfUnits(some)
      // Nothing here says whether a job went on elsewhere after its local units were accounted for.
      return job && (job.state !== 'running' || some.some(({ status }) => !status.isSettled))
        ? this.#fromUnits(job)
        : []
    })
    return {
      jobs: [...fromLogs, ...others],
      replicated: new Set(logs.map(({ origin }) => origin)),
    }
  }

  /** Returns the job that a prefix or number names, if this node knows exactly one. */
  async #resolve(text: string, logs: readonly StoredLog[]): Promise<JobId | undefined> {
    if (isJobId(text)) return text
    const { agent, backedUpIds } = this.#dependencies
    const ids = new Set([
      ...agent.views().map(({ id }) => id),
      ...logs.flatMap(({ log }) => log.jobs()),
      ...agent.knownUnits().map(({ status }) => submittedIdOf(status.order.jobId)),
      ...(await backedUpIds()),
    ])
    const matching = [...ids].filter(
      (id) => id.startsWith(text) || (isJobNumber(text) && jobNumberOf(id) === Number(text)),
    )
    return matching.length === 1 ? matching[0] : undefined
  }

  #mayHaveController(stored: StoredLog | undefined): boolean {
    const { nodes, self } = this.#dependencies
    if (nodes.hasSeveralCells?.()) return true
    if (!stored) return nodes.list().some(({ id }) => id !== self && this.#isUp(id))
    return 2 * stored.voters.filter((peer) => this.#isUp(peer)).length > stored.voters.length
  }

  #isUp(peer: PeerId): boolean {
    const { nodes, self } = this.#dependencies
    return peer === self || nodes.get(peer)?.state === 'alive'
  }

  /** Asks a job's controller, and returns why it did not answer in time. The search goes on in the background. */
  #probe(id: JobId): Promise<RoostError | undefined> {
    const known = this.#probes.get(id)
    if (known) return known
    const asking = this.#dependencies.remoteJobs.look(id).then(() => undefined, asRoostError)
    const probe = Promise.race([asking, sleep(PATIENCE_MS, id, { ref: false }).then(noController)])
    this.#probes.set(id, probe)
    void asking.then(() => {
      this.#probes.set(id, asking)
      setTimeout(() => this.#probes.delete(id), PROBED_MS).unref()
    })
    return probe
  }

  #fromLog(stored: StoredLog, id: JobId): LoggedJob {
    const view = this.#viewOf(stored, id)
    return { view, status: interruptionOf(view, this.#dependencies, (element) => this.#viewOf(stored, element)) }
  }

  #fromUnits(job: Job): StoredJob {
    return { job, status: interruptionOf(job, this.#dependencies) }
  }

  /** Returns a job as its log has it, with the exits of local units and the cancellation that could not be logged. */
  #viewOf({ log }: StoredLog, id: JobId): JobView {
    const [events, element] = [log.log(submittedIdOf(id), 1), parseElementId(id)?.element]
    const array = viewOf(events.slice(0, 1))?.description.array
    const view =
      element === undefined
        ? viewOf(events)
        : array && hasElement(array, element) && viewOf(elementEvents(events, element))
    if (!view) throw new RoostError('JOB_NOT_FOUND', `job ${id} does not exist`)
    const units = view.units.map((unit) => {
      const status = unit.unitId === undefined ? undefined : this.#dependencies.agent.unit(unit.unitId)?.status
      return status && (unit.state === 'starting' || unit.state === 'running') ? { ...unit, ...stateOf(status) } : unit
    })
    const exited = units.find((unit, index) => unit.exit && !view.units[index]?.exit)
    if (view.endedAtMs !== undefined) return { ...view, units }
    const { cancellations } = this.#dependencies
    const cancelling = cancellations.of(id) ?? cancellations.of(submittedIdOf(id))
    if (cancelling) return { ...view, units, cancelling, reason: KEPT_REASON }
    return { ...view, units, ...(exited && { reason: unrecordedText(exited) }) }
  }
}

/** Names the machines that a job waits for, given its log or else the node at which it was submitted. */
export function describeOutage(
  stored: StoredLog | undefined,
  origin: PeerId | undefined,
  grid: Pick<ApiDependencies, 'self' | 'nodes'>,
): string {
  if (stored) return describeUnavailableLog({ home: stored.origin, replicas: [...stored.voters] }, grid)
  const node = origin === undefined ? undefined : grid.nodes.get(origin)
  if (!node || node.state === 'alive') return "the job's controller does not answer"
  const state = node.protocol === undefined ? 'is down' : 'has another version of roost'
  return `${node.name} ${state}, and no other machine has taken over its jobs`
}

/** Describes a job by the latest attempt on this node. It has ended only if its controller has accepted every exit. */
function jobOfUnits(known: readonly KnownUnit[]): Job | undefined {
  const attempt = Math.max(...known.map(({ status }) => status.order.attempt))
  const latest = known.filter(({ status }) => status.order.attempt === attempt)
  const [first] = latest
  if (!first) return undefined
  const { jobId: id, name, owner, controller, peers } = first.status.order
  const units = peers.map((node, index): UnitView => {
    const status = latest.find((one) => one.status.order.index === index)?.status
    const unknown = { state: 'running', reason: 'its state is known only to another machine' } as const
    return { index, node, attempt, unitId: unitIdOf(id, attempt, index), ...(status ? stateOf(status) : unknown) }
  })
  const hasEnded = units.every(({ exit }) => exit) && latest.every(({ status }) => status.isSettled)
  const exitCode = units.map(exitCodeOf).find((code) => code !== 0) ?? 0
  const exited = units.find(({ exit }) => exit)
  const endState = exitCode === 0 ? 'done' : 'failed'
  const state = hasEnded ? endState : 'running'
  return {
    ...{
      id,
      number: jobNumberOf(id),
      name,
      labels: {},
      owner,
      controller,
      attempt,
      placement: 'placed',
      lastNumber: 0,
    },
    units: units.map((unit) => ({ ...unit, status: unit.state })) as Job['units'],
    state,
    status: state,
    reason: exited && !hasEnded ? unrecordedText(exited) : 'known only from its units on this machine',
    submittedAtMs: first.firstMs,
    startedAtMs: first.firstMs,
    ...(hasEnded && { exitCode, endedAtMs: first.lastMs }),
  }
}

function stateOf({ exit, phase }: UnitStatus): Pick<UnitView, 'state' | 'reason' | 'exit'> {
  if (exit) return { state: 'exited', reason: describeExit(exit), exit }
  return { state: phase === 'running' ? phase : phase === 'released' ? 'lost' : 'starting', reason: phase }
}

function unrecordedText({ index, reason }: UnitView): string {
  return `unit ${index}: ${reason}; waiting for the job's controller`
}

function noController(id: JobId): RoostError {
  return new RoostError('GROUP_UNREACHABLE', `the controller of job ${id} cannot be reached`, {
    certain: true,
    hint: '`roost logs` and `roost get` show the results that this machine has; `roost ps` names the machines that are down',
  })
}
