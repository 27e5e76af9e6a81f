import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import {
  elementIdOf,
  isFinal,
  isJobNumber,
  jobNumberOf,
  parseElementId,
  parseUnitId,
  splitElement,
  submittedIdOf,
  unitIdOf,
  type JobEvent,
  type JobId,
  type UnitId,
} from '../../protocol/index.ts'
import type { ResultUnit } from '../../data/results/index.ts'
import type { ApiDependencies, ApiRequest, JobApi, StaleJobs } from '../api/index.ts'
import type { Job, ResultPlan } from '../http/index.ts'
import { BackupFile, describeJob } from './backup-file.ts'
import type { BackupStore } from './backup-store.ts'
import { TimeSlice } from '../../data/folders/index.ts'

/** The errors that may mean that a job's log was lost with its submit node. */
const LOG_GONE_CODES: ReadonlySet<string> = new Set([
  'JOB_NOT_FOUND',
  'GROUP_UNREACHABLE',
  'PEER_UNREACHABLE',
  'CONNECTION_LOST',
])

export interface ResultPlansDependencies extends Pick<
  ApiDependencies,
  'self' | 'agent' | 'logGroups' | 'remoteJobs' | 'readers'
> {
  readonly jobs: Pick<JobApi, 'show'>
  /** Set on a client, which has no job log. */
  readonly client?: { wasSentFrom(jobId: JobId, directory: string | undefined): boolean } | undefined
  readonly store: BackupStore
  readonly stale: Pick<StaleJobs, 'events'>
  /** Lists the units that this node has run. */
  localUnitIds(arrayId: JobId): Promise<readonly UnitId[]>
}

export type JobOutline = Pick<Job, 'name' | 'labels' | 'submittedAtMs'>

type StartedUnit = Pick<ResultUnit, 'unitId' | 'node' | 'hasExited'>

/** Works out which units of a job have results, and where they ran. */
export class ResultPlans {
  readonly #dependencies: ResultPlansDependencies

  constructor(dependencies: ResultPlansDependencies) {
    this.#dependencies = dependencies
  }

  /** Describes a job's results. The parts that come from its description are given only to its owner. */
  async plan(prefix: string, attempt: number | undefined, call: ApiRequest): Promise<ResultPlan> {
    let job: Job
    try {
      job = await this.#dependencies.jobs.show(prefix, call)
    } catch (thrown) {
      const mayBeLost = call.caller.via !== 'peer' && LOG_GONE_CODES.has(asRoostError(thrown).code)
      const plan = mayBeLost ? await this.#fromBackups(prefix, attempt, call) : undefined
      if (plan) return plan
      throw thrown
    }
    const { id, description, submittedAtMs } = job
    const events = job.isStale ? await this.#dependencies.stale.events(submittedIdOf(id)) : undefined
    const local = events?.length === 0 && (await this.#fromBackups(id, attempt, call))
    if (local) return local
    const runsOnce = description?.tasks !== undefined
    const units = await this.unitsOf(id, call.signal, attempt, events, job.description?.service !== undefined)
    const { here, shared, mounted, directory, snapshot, out: named = [], results = [] } = description?.stage ?? {}
    // Results can outlive every key to their job. They say themselves which files `stage.out` has named.
    const out = job.sealed !== undefined && named.length > 0 ? ['**'] : named
    return {
      id,
      submittedAtMs,
      hasEnded: isFinal(job.state),
      isArray: job.array !== undefined,
      reason: job.reason,
      units: units.filter(({ index }) => index === 0 || !runsOnce),
      ...(runsOnce && { otherUnits: units.filter(({ index }) => index > 0) }),
      unitsCount: runsOnce ? 1 : job.units.length || (description?.nodes ?? 1),
      ...(description && { outputs: out, after: results }),
      // The outputs of a batch script include its logs, which it may have moved.
      ...(job.state === 'done' && out.length > 0 && !(here && runsOnce) && { hasOutputs: true }),
      ...(here && {
        folder: {
          isShared: Boolean(shared ?? mounted),
          directory,
          snapshot: snapshot?.sha256,
          isLocal: await this.#isLocal(id, directory),
        },
      }),
    }
  }

  /** Returns the started units of a job, array or element in one attempt. Default: the latest that started. */
  async unitsOf(
    id: JobId,
    signal: AbortSignal,
    attempt?: number,
    stored?: readonly JobEvent[],
    isService = false,
  ): Promise<ResultUnit[]> {
    const started = new Map<UnitId, StartedUnit>()
    for await (const unit of this.#startsAndExits(id, signal, stored)) started.set(unit.unitId, unit)
    // A log without a quorum lacks what has happened here since.
    if (stored) for (const unit of this.#localUnits()) started.set(unit.unitId, unit)
    // Each copy of a service has its own attempt.
    if (isService)
      return Object.values(Object.groupBy(started.values(), ({ unitId }) => parseUnitId(unitId)!.index)).flatMap(
        (copies = []) => chooseUnits(id, copies, attempt),
      )
    return chooseUnits(id, [...started.values()], attempt)
  }

  /** Returns a job's name, labels and time of submission, which any member may read. */
  async outlineOf(id: JobId): Promise<JobOutline> {
    const { name, labels, submittedAtMs } = await this.#dependencies.remoteJobs.look(id)
    return { name, labels, submittedAtMs }
  }

  /** Returns the nodes on which units of a job, array or element have exited. */
  async nodesOf(id: JobId, signal: AbortSignal): Promise<ReadonlySet<PeerId>> {
    const nodes = new Set<PeerId>()
    for await (const { node, hasExited } of this.#startsAndExits(id, signal)) if (hasExited) nodes.add(node)
    return nodes
  }

  #localUnits(): StartedUnit[] {
    const { agent, self } = this.#dependencies
    return agent
      .knownUnits()
      .flatMap(({ status: { order, phase, exit } }) =>
        phase === 'running' || (exit && exit.kind !== 'unstartable')
          ? { unitId: order.unitId, node: self, hasExited: exit !== undefined }
          : [],
      )
  }

  async *#startsAndExits(
    id: JobId,
    signal: AbortSignal,
    stored?: readonly JobEvent[],
  ): AsyncGenerator<StartedUnit, void, void> {
    const [submittedId, slice] = [submittedIdOf(id), new TimeSlice()]
    for await (const entry of stored ?? this.#dependencies.remoteJobs.log(submittedId, 1, signal)) {
      for (const { unitId, node, startedAtMs, exit } of entry.type === 'compacted' ? entry.snapshot.units : [])
        if (unitId && node && startedAtMs) yield { unitId, node, hasExited: exit !== undefined }
      for (const { element, event } of entry.type === 'elements' ? entry.events : [{ element: -1, event: entry }]) {
        const hasExited = event.type === 'unit-exited' && event.exit.kind !== 'unstartable'
        if (event.type !== 'unit-started' && !hasExited) continue
        const jobId = element < 0 ? submittedId : elementIdOf(submittedId, element)
        if (id === submittedId || id === jobId)
          yield { unitId: unitIdOf(jobId, event.attempt, event.unit), node: event.node, hasExited }
      }
      if (slice.isOver) await slice.next()
    }
  }

  /** Checks in this node's own log that a job was submitted here, so that no peer can choose where files are written. */
  async #isLocal(id: JobId, directory: string | undefined): Promise<boolean> {
    const { self, agent, logGroups, client } = this.#dependencies
    const submittedId = submittedIdOf(id)
    if (client) return client.wasSentFrom(submittedId, directory)
    const view = (await agent.answersFor(submittedId)) ? await agent.find(submittedId) : logGroups.view(submittedId)
    // A child's directory is a path on its parent's node.
    return view?.controller === self && !view.description.parent && view.description.stage.directory === directory
  }

  /** Rebuilds a plan from this node's units and backups, for a job whose log is unavailable. */
  async #fromBackups(prefix: string, attempt: number | undefined, call: ApiRequest): Promise<ResultPlan | undefined> {
    const { self, agent, store, readers, localUnitIds } = this.#dependencies
    const { submitted, element } = splitElement(prefix)
    const isNumber = isJobNumber(submitted)
    const isWanted = (unitId: UnitId): boolean =>
      isNumber ? jobNumberOf(submittedIdOf(unitId)) === Number(submitted) : unitId.startsWith(submitted)
    const backups = await store.find(isWanted)
    const ran = call.markStale ? this.#localUnits().filter(({ unitId }) => isWanted(unitId)) : []
    const [first] = [...ran, ...backups]
    if (!first) return undefined
    if ([...ran, ...backups].some(({ unitId }) => submittedIdOf(unitId) !== submittedIdOf(first.unitId)))
      throw new RoostError('ID_AMBIGUOUS', `several jobs match the id prefix ${prefix}`)
    const id = submittedIdOf(first.unitId) + element
    const order = agent.unit(first.unitId)?.order
    const index = 'receipt' in first ? await BackupFile.open(store.pathOf(first)) : order && describeJob(order)
    if (!index) return undefined
    const { owner, job } = index
    const running = new Set(ran.flatMap(({ unitId, hasExited }) => (hasExited ? [] : unitId)))
    call.markStale?.()
    const own = (await localUnitIds(submittedIdOf(id))).map((unitId): { unitId: UnitId; node: PeerId } => ({
      unitId,
      node: self,
    }))
    const known = [...backups, ...own].map(({ unitId, node }) => ({ unitId, node, hasExited: !running.has(unitId) }))
    const units = chooseUnits(id, known, attempt).filter(({ index }) => index < job.unitsCount)
    const folder = job.hasFolder && { folder: { isShared: false, isLocal: false } }
    return {
      id,
      submittedAtMs: job.endedAtMs,
      hasEnded: running.size === 0,
      isArray: units.some((unit) => unit.element !== undefined),
      reason: "the job's log is unavailable",
      units,
      unitsCount: job.unitsCount,
      missingCount: Math.max(0, job.unitsCount * (element === '' ? job.elementsCount : 1) - units.length),
      ...(readers.mayRead({ id, owner }, call) && { outputs: [...job.outputs], after: [], ...folder }),
    }
  }
}

/** Keeps the units of one attempt for each element, in the order of their elements and indexes. */
function chooseUnits(id: JobId, started: readonly StartedUnit[], attempt: number | undefined): ResultUnit[] {
  const parsed = started
    .map((unit) => ({ unit, ...parseUnitId(unit.unitId)! }))
    .filter(({ jobId }) => jobId === id || submittedIdOf(jobId) === id)
  const latest = new Map<JobId, number>()
  for (const one of parsed) latest.set(one.jobId, Math.max(one.attempt, latest.get(one.jobId) ?? 0))
  return parsed
    .filter((one) => one.attempt === (attempt ?? latest.get(one.jobId)))
    .map(({ unit, jobId, index }) => ({
      ...unit,
      index,
      element: jobId === id ? undefined : parseElementId(jobId)?.element,
    }))
    .sort((one, other) => (one.element ?? 0) - (other.element ?? 0) || one.index - other.index)
}
