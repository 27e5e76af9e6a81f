import type { PeerId } from '../../../overlay/index.ts'
import { Ledger } from '../accounting/index.ts'
import type { JobId } from '../base/index.ts'
import type { JobReply, JobRequest } from '../model/index.ts'
import type { JobPorts, JobWorld } from '../ports/index.ts'
import type { UnitHost } from '../worker/index.ts'
import type { ControllerSet } from './controller-set.ts'

/** Routes each request of the job protocol to this node's worker or to one of its controllers. */
export class RequestDispatcher {
  readonly #world: JobWorld
  readonly #ports: JobPorts
  readonly #controllers: ControllerSet
  readonly #answersFor: (jobId: JobId) => Promise<boolean>
  readonly #ledger: Ledger

  constructor(
    world: JobWorld,
    ports: JobPorts,
    controllers: ControllerSet,
    answersFor: (jobId: JobId) => Promise<boolean>,
  ) {
    this.#world = world
    this.#ports = ports
    this.#controllers = controllers
    this.#answersFor = answersFor
    this.#ledger = new Ledger(world, ports.ledger)
  }

  async dispatch(host: UnitHost, from: PeerId, request: JobRequest): Promise<JobReply> {
    switch (request.type) {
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
        if (!controller) return { type: 'given-up', reason: 'no such job is controlled here' }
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
      case 'regroup':
        return host.regroup(from, request)
      case 'signal':
        return host.signal(from, request)
      case 'save':
        return host.save(from, request)
      case 'unit-events':
        return host.events(from, request)
      case 'govern':
        return host.govern(from, request)
      case 'unit-report':
        // Without a tenure nobody here knows what became of the job: no reason to end a unit of it.
        return this.#takeReport(from, request)
      case 'unit-sample':
        return this.#controllers.requireTenure(request.home).controller.requests.unitSample(from, request)
      case 'keep-usage':
        await this.#ledger.keep(from, request)
        return { type: 'noted' }
      case 'unit-event':
        return this.#controllers.requireTenure(request.home).controller.requests.unitEvent(from, request)
      case 'unit-resize':
        return this.#controllers.requireTenure(request.home).controller.requests.unitResize(from, request)
      case 'unit-move':
        return this.#controllers.requireTenure(request.home).controller.requests.unitMove(from, request)
      case 'unit-preempt':
        return this.#controllers.requireTenure(request.home).controller.requests.unitPreempt(from, request)
      case 'renew':
        return this.#controllers.requireTenure(request.home).controller.requests.renew(from, request)
      case 'who-controls': {
        const holders = this.#controllers.has(request.home) ? [] : (this.#ports.holdersOf?.(request.home) ?? [])
        if (holders.length > 0) return { type: 'holders', holders }
        const { epoch, mandate } = this.#controllers.requireTenure(request.home).tenure
        return { type: 'controls', epoch, ...(mandate && { mandate }) }
      }
      case 'who-has': {
        const isController = await this.#answersFor(request.jobId)
        if (isController || (await this.#ports.keeps?.(request.jobId))) return { type: 'has', isController }
        return { type: 'refused', reason: 'no such job is kept here' }
      }
    }
  }

  /** Its node tells it again until both its log and its usage record are kept. */
  async #takeReport(from: PeerId, report: JobRequest & { type: 'unit-report' }): Promise<JobReply> {
    const { controller, tenure } = this.#controllers.requireTenure(report.home ?? this.#world.runtime.self)
    const ownerOf = (jobId: JobId): string | undefined => controller.jobs.view(jobId)?.owner
    const [reply] = await Promise.all([
      controller.reports.unitReport(from, report),
      report.record && this.#ledger.take(from, report.record, { tenure, ownerOf }),
    ])
    return reply
  }
}
