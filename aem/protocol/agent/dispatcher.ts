import type { PeerId } from '../../../overlay/index.ts'
import { Ledger } from '../accounting/index.ts'
import type { JobId, UnitId } from '../base/index.ts'
import type { JobKeys } from '../custody/index.ts'
import type { JobReply, JobRequest } from '../model/index.ts'
import type { ControllerPorts, JobContext } from '../ports/index.ts'
import type { UnitHost } from '../worker/index.ts'
import type { ControllerSet } from './controller-set.ts'
import type { HostedResults } from './hosted-results.ts'

type DispatcherPorts = ControllerPorts & { readonly keys: JobKeys }

/** Routes each request of the job protocol to this node's worker or to one of its controllers. */
export class RequestDispatcher {
  readonly #context: JobContext
  readonly #ports: DispatcherPorts
  readonly #controllers: ControllerSet
  readonly #answersFor: (jobId: JobId) => Promise<boolean>
  readonly #results: HostedResults
  readonly #ledger: Ledger

  constructor(
    context: JobContext,
    ports: DispatcherPorts,
    controllers: ControllerSet,
    answersFor: (jobId: JobId) => Promise<boolean>,
    results: HostedResults,
  ) {
    this.#results = results
    this.#context = context
    this.#ports = ports
    this.#controllers = controllers
    this.#answersFor = answersFor
    this.#ledger = new Ledger(context, ports.ledger)
  }

  async dispatch(host: UnitHost, from: PeerId, request: JobRequest): Promise<JobReply> {
    const adoptions = startedUnitsIn(request).flatMap((unitId) =>
      this.#controllers.ready().flatMap(({ jobs }) => jobs.adopt(unitId, from) ?? []),
    )
    if (adoptions.length > 0) await Promise.all(adoptions)
    switch (request.type) {
      case 'range-sync':
        return this.#syncRanges(from, request)
      case 'custody':
      case 'results-held':
      case 'results-where':
      case 'read-submission':
        return this.#results.answer(from, request)
      case 'range-recall':
        return host.recall(from, request)
      case 'hold':
        return host.hold(from, request)
      case 'when-free':
        return host.resources.whenFree(request)
      case 'wait':
        return host.resources.wait(from, request)
      case 'leave':
        return host.resources.leave(from, request)
      case 'offer':
      case 'could-preempt': {
        const controller = this.#controllers.ready().find((one) => one.jobs.view(request.jobId))
        if (!controller) return { type: 'given-up', reason: 'this node does not control the job' }
        return request.type === 'offer'
          ? controller.queue.offer(from, request)
          : controller.queue.couldPreempt(from, request)
      }
      case 'confirm':
        return host.confirm(from, request)
      case 'start':
        return host.start(from, request)
      case 'stop':
        return host.stop(from, request)
      case 'suspend':
        return host.suspend(from, request)
      case 'prepare-limit':
      case 'settle-limit':
        return host.retime(from, request)
      case 'unit-limit':
        return this.#controllers.requireFor(request.home, request.unitId).controller.requests.unitLimit(from, request)
      case 'regroup':
        return host.regroup(from, request)
      case 'signal':
        return host.signal(from, request)
      case 'save':
        return host.save(from, request)
      case 'unit-events':
        return host.events(from, request)
      case 'govern':
        return host.register(from, request)
      case 'unit-report':
        // A node that is not the leader throws an error rather than telling the worker to stop the unit.
        return this.#applyReport(from, request)
      case 'sign-permit': {
        const { controller, leadership } = this.#controllers.requireFor(request.home, request.unitId)
        return controller.requests.signPermit(from, request, leadership, this.#context.runtime)
      }
      case 'show-permit': {
        const permit = host.get(request.unitId)?.permit
        return permit ? { type: 'permit', permit } : { type: 'refused', reason: 'this node does not run that copy' }
      }
      case 'unit-sample':
        return this.#controllers.requireFor(request.home, request.unitId).controller.requests.unitSample(from, request)
      case 'keep-usage':
        await this.#ledger.keep(from, request)
        return { type: 'noted' }
      case 'unit-event':
        return this.#controllers.requireFor(request.home, request.unitId).controller.requests.unitEvent(from, request)
      case 'unit-resize':
        return this.#controllers.requireFor(request.home, request.unitId).controller.requests.unitResize(from, request)
      case 'unit-move':
        return this.#controllers.requireFor(request.home, request.unitId).controller.requests.unitMove(from, request)
      case 'unit-preempt':
        return this.#controllers.requireFor(request.home, request.unitId).controller.requests.unitPreempt(from, request)
      case 'renew':
        if (this.#controllers.interim) return this.#renewEach(from, request)
        return this.#controllers.requireLeadership(request.home).controller.requests.renew(from, request)
      case 'who-controls': {
        const replicas = this.#controllers.has(request.home) ? [] : this.#ports.replicasOf(request.home)
        if (replicas.length > 0) return { type: 'holders', holders: replicas }
        const { epoch, delegation } = this.#controllers.requireLeadership(request.home).leadership
        return { type: 'controls', epoch, ...(delegation && { mandate: delegation }) }
      }
      case 'wrap-key':
        return this.#ports.keys.answer(request)
      case 'who-has': {
        const isController = await this.#answersFor(request.jobId)
        if (isController || (await this.#ports.keeps(request.jobId))) return { type: 'has', isController }
        return { type: 'refused', reason: 'this node does not store the job' }
      }
    }
  }

  /** Renews leases at the controller of each unit. The units of a job that became interim after a restore share a request with others. */
  async #renewEach(from: PeerId, request: JobRequest & { type: 'renew' }): Promise<JobReply> {
    const batches = Map.groupBy(
      request.units,
      (unitId) => this.#controllers.requireFor(request.home, unitId).controller,
    )
    const replies = await Promise.all(
      [...batches].map(([{ requests }, units]) => requests.renew(from, { ...request, units })),
    )
    return { type: 'renewed', unwanted: replies.flatMap((reply) => (reply.type === 'renewed' ? reply.unwanted : [])) }
  }

  async #syncRanges(from: PeerId, request: JobRequest & { type: 'range-sync' }): Promise<JobReply> {
    const { controller, leadership } = this.#controllers.requireLeadership(request.home)
    const array = controller.jobs.arrayRun(request.jobId)
    if (!array) return { type: 'given-up', reason: 'the array has ended' }
    const ownerOf = (jobId: JobId): string | undefined => controller.jobs.view(jobId)?.owner
    const records = [...request.results.map(({ record }) => record), ...request.packed]
    const [reply] = await Promise.all([
      array.ranges.sync(from, request),
      ...records.map((record) => this.#ledger.take(from, record, { leadership, ownerOf })),
    ])
    return reply
  }

  /** Stores a unit's events and its usage record. The worker resends the report until both are stored. */
  async #applyReport(from: PeerId, report: JobRequest & { type: 'unit-report' }): Promise<JobReply> {
    const { controller, leadership } = this.#controllers.requireFor(report.home, report.unitId)
    const ownerOf = (jobId: JobId): string | undefined => controller.jobs.view(jobId)?.owner
    const [reply] = await Promise.all([
      controller.reports.unitReport(from, report),
      report.record && this.#ledger.take(from, report.record, { leadership, ownerOf }),
    ])
    return reply
  }
}

/** Returns the units that a request to a controller shows to have started. */
function startedUnitsIn(request: JobRequest): readonly UnitId[] {
  if (request.type === 'renew') return request.units
  if (request.type === 'unit-report')
    return request.events.some(({ type }) => type === 'started' || type === 'exited') ? [request.unitId] : []
  return 'home' in request && 'unitId' in request ? [request.unitId] : []
}
