import { admittedBy, AS_NODE, RoostError } from '../../overlay/index.ts'
import type { RetirementReport } from '../api/index.ts'
import { Retirement } from './retirement.ts'
import { GridSurvey, reportReplicas, type RecoveryDependencies } from './survey.ts'

/**
 * Retires this machine for `roost leave`. It needs no admin, because the machine marks itself in its own log of the
 * roster. Unlike `roost node rm`, it also moves running jobs.
 */
export class Leaving {
  readonly #parts: RecoveryDependencies

  constructor(parts: RecoveryDependencies) {
    this.#parts = parts
  }

  /** Reports what has yet to move and what would be lost. While the machine is leaving, this keeps results moving. */
  async status(): Promise<RetirementReport> {
    const {
      vo,
      network: { self },
      workload,
    } = this.#parts
    const retirement = new Retirement(this.#parts, self, new Set(), { isOwn: true })
    const { view } = vo.roster
    if (!this.#isNode(self)) return retirement.emptyReport()
    const isLast = ![...view.nodes.keys()].some((id) => id !== self && this.#isNode(id))
    if (isLast) return { ...retirement.emptyReport(), obstacles: await this.#lossesOfLastMachine() }
    const evacuation = workload()?.evacuation
    // Counted first, so that the results of a unit that ends meanwhile are not missed.
    const runningCount = evacuation?.unitsCount() ?? 0
    const report = { ...(await retirement.status()), runningCount }
    const { pendingCount = 0, losses = [] } =
      (await evacuation?.moveResults({ isDryRun: report.state === 'active' })) ?? {}
    if (pendingCount > 0) report.moving.push(`the results of finished units: ${pendingCount}`)
    report.obstacles.push(...losses)
    return report
  }

  /** Starts moving everything, if there is anything. Throws `CONFLICT` and stays in service if something would be lost. */
  async start(): Promise<RetirementReport> {
    const report = await this.status()
    const { node, obstacles, moving, runningCount } = report
    if (obstacles.length > 0) {
      await this.cancel()
      throw new RoostError('CONFLICT', `${node.name} cannot leave: ${obstacles.join('. ')}`, {
        data: { obstacles },
        hint: 'fix that and repeat the command, or add --force to accept the loss',
      })
    }
    if (moving.length + runningCount === 0) return report
    this.#declare(true)
    return { ...report, state: 'retiring' }
  }

  async cancel(): Promise<RetirementReport> {
    this.#declare(false)
    // A dry run forgets earlier failures, so that the next attempt repeats those transfers.
    await this.#parts.workload()?.evacuation?.moveResults({ isDryRun: true })
    return new Retirement(this.#parts, this.#parts.network.self, new Set(), { isOwn: true }).emptyReport()
  }

  #declare(isLeaving: boolean): void {
    const { roster } = this.#parts.vo
    const { self, runtime } = this.#parts.network
    if ((roster.view.nodes.get(self)?.isLeaving ?? false) === isLeaving) return
    const admissions = roster.entries.filter((entry) => isLeaving && admittedBy(entry) === self).map(({ id }) => id)
    roster.append(
      { type: 'leaving', admissions },
      { id: self, appointment: AS_NODE, crypto: runtime.crypto },
      runtime.wallMs,
    )
  }

  #isNode(id: string): boolean {
    const { view } = this.#parts.vo.roster
    return view.standingOf('node', id) === 'active' && !view.nodes.get(id)?.isClient
  }

  async #lossesOfLastMachine(): Promise<string[]> {
    const { groups, network, workload } = this.#parts
    const survey = new GridSurvey(this.#parts)
    const query = { describe: groups.list().map(({ id }) => id), down: [...survey.names.keys()], leaving: network.self }
    const { contents } = await reportReplicas(this.#parts, query)
    const lost = contents.flatMap(({ id, losses }) => losses.map((text) => `${survey.titleOf(id)}: ${text}`))
    const runningCount = workload()?.evacuation?.unitsCount()
    if (runningCount) lost.push(`running units would be killed: ${runningCount}`)
    return lost.length > 0 ? ["it is the grid's last machine", ...lost] : []
  }
}
