import type { PeerId } from '../../../overlay/index.ts'
import { GRACE_MS, LEASE_MS } from '../base/index.ts'
import { Placer } from '../placement/index.ts'
import { inBackground, type JobContext, type Leadership } from '../ports/index.ts'
import { ActionHandler } from './action-handler.ts'
import type { ControllerDependencies, JobOptions } from './controller-ports.ts'
import { JobTable } from './job-table.ts'
import { keepKeysShared } from './key-sharer.ts'
import { JobLifecycle } from './lifecycle.ts'
import { UnitReports } from './unit-reports.ts'
import { UnitRequests } from './unit-requests.ts'
import { WaitQueue } from './wait-queue.ts'

/**
 * Controls the jobs submitted at one node, their origin. That is usually this node; after a failover it is another one.
 * The job log is the only source of truth, so a new controller can resume every unfinished job from the log alone.
 */
export class JobController {
  readonly jobs: JobTable
  readonly lifecycle: JobLifecycle
  readonly queue: WaitQueue
  readonly actions: ActionHandler
  readonly reports: UnitReports
  readonly requests: UnitRequests

  constructor(context: JobContext, ports: ControllerDependencies, leadership: Leadership, options: JobOptions = {}) {
    const { graceMs = GRACE_MS, leaseMs = LEASE_MS, looksAhead = true } = options
    const placer = new Placer(context, ports, leadership, { leaseMs, looksAhead })
    const table = (this.jobs = new JobTable(
      context,
      ports,
      leadership,
      { drive: (job) => this.lifecycle.drive(job), onEnded: (view) => this.lifecycle.grants.review(view) },
      leaseMs,
    ))
    const queue = (this.queue = new WaitQueue(context, leadership, table, placer))
    const reports = (this.reports = new UnitReports({ context, ports, table, placer, queue }))
    this.lifecycle = new JobLifecycle({ context, ports, leadership, table, placer, queue, reports, graceMs })
    this.actions = new ActionHandler(context, ports, table, placer)
    this.requests = new UnitRequests(context, ports, table, placer)
    if (ports.sealCipher && leadership.delegation)
      inBackground(
        context,
        leadership.origin,
        keepKeysShared(context, leadership, { keys: ports.keys, jobs: () => table.all() }),
      )
  }

  /** Reacts to a change in a node's membership state or attributes. */
  nodeChanged(node: PeerId): void {
    this.jobs.wakeMonitorsAt(node)
    this.queue.nodeChanged(node)
  }
}
