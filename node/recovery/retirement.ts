import { availabilityOf, nearest, RoostError, type GroupQuorum, type PeerId } from '../../overlay/index.ts'
import type { RetirementReport } from '../api/index.ts'
import { findVanished, recoverGroups } from './rebuild.ts'
import { GridSurvey, type RecoveryDependencies } from './survey.ts'

/**
 * Retires a machine. A roster statement marks it as retiring, upon which it drains and each group's own maintenance moves
 * its replicas. This class only watches that, and revokes the machine when nothing is left, so any step can be repeated.
 */
export class Retirement {
  readonly #parts: RecoveryDependencies
  readonly #node: RetirementReport['node']
  readonly #seenUp: Set<PeerId>
  /** Whether this is the local machine, which is leaving without an admin's statement. */
  readonly #isOwn: boolean

  /** `seenUp` outlives this object, and holds the machines that have answered since their retirement began. */
  constructor(
    parts: RecoveryDependencies,
    nameOrId: string,
    seenUp: Set<PeerId>,
    { isOwn = false }: { readonly isOwn?: boolean } = {},
  ) {
    this.#isOwn = isOwn
    this.#seenUp = seenUp
    this.#parts = parts
    this.#node = isOwn
      ? { id: nameOrId, name: parts.nodes.get(nameOrId)?.name ?? nameOrId }
      : resolveMachine(parts, nameOrId)
  }

  /** Reports what has yet to move, and what stands in the way. While the machine is retiring, this keeps results moving. */
  async status(): Promise<RetirementReport> {
    const { id, name } = this.#node
    const report = this.emptyReport()
    if (report.state === 'removed') return report
    const survey = await GridSurvey.take(this.#parts)
    const { quorums } = survey
    const contents = await survey.describe(
      quorums.flatMap(({ best }) => best ?? []),
      id,
    )
    for (const quorum of quorums) {
      const { group, best, voters } = quorum
      const { losses = [], warnings = [], moving } = contents.get(best?.id ?? '') ?? {}
      const isMember = [...voters, ...(best?.learners ?? [])].includes(id)
      const obstacle = isMember || moving ? this.#obstacleIn(quorum, survey) : undefined
      const titled = (text: string): string => `${survey.titleOf(group)}: ${text}`
      report.obstacles.push(...(obstacle ? [obstacle] : losses).map(titled))
      report.warnings.push(...warnings.map(titled))
      // Only a leader's configuration shows that the group works without the machine.
      const isSettling =
        report.state === 'retiring' &&
        quorum.hasQuorum &&
        best &&
        best.state !== 'leader' &&
        !survey.silent.has(best.leader ?? '')
      if (isMember || isSettling) report.moving.push(titled(isMember ? 'its replica' : 'an election'))
      if (moving) report.moving.push(titled(moving))
    }
    if (survey.isUp(id)) await this.#inspectLiveMachine(survey, report)
    else
      for (const { title, replicas, revoked = [] } of await findVanished(this.#parts, survey))
        if (replicas.includes(name))
          report.obstacles.push(
            `${title}: no other reachable machine has a replica${revoked.includes(name) ? '' : `; start ${name} first`}`,
          )
    this.#checkPresence(survey, report)
    this.#checkFirstMachine(survey, report)
    this.#checkLastAdmin(report)
    return report
  }

  /** Starts the retirement, and completes it if nothing is left to move. Throws `CONFLICT` if something would be lost. */
  async advance({ force }: { readonly force: boolean }): Promise<RetirementReport> {
    const { vo, membership } = this.#parts
    const { id, name } = this.#node
    const report = await this.status()
    if (report.state === 'removed') return report
    const isRevoked = vo.roster.view.standingOf('node', id) === 'revoked'
    if (!isRevoked) vo.admin.previewRevocation([id], {})
    const { obstacles, moving, runningCount } = report
    if (obstacles.length > 0 && !force) {
      // The next attempt then repeats the transfers that have failed.
      if (this.#seenUp.has(id)) await new GridSurvey(this.#parts).workloadOn(id, 'reset')
      throw new RoostError('CONFLICT', `cannot remove ${name}: ${obstacles.join('. ')}`, {
        data: { obstacles },
        hint: `fix that and repeat the command, or add --force to accept the loss${report.state === 'retiring' ? '; --cancel keeps the machine' : ''}`,
      })
    }
    if (report.state === 'active') await vo.admin.setRetiring(id, true)
    if (!force && (report.state === 'active' || moving.length + runningCount > 0))
      return { ...report, state: 'retiring' }
    const isDead = force && ['dead', 'left'].includes(this.#parts.nodes.get(id)?.state ?? '')
    const rebuilt = isDead ? await this.#rebuildJobLogs() : []
    const { warnings = [] } = isRevoked ? {} : await membership.revoke({ targets: [id], force: true, isDead })
    this.#seenUp.delete(id)
    const unmoved = moving.length > 0 ? [`--force did not wait for ${moving.join('; ')}`] : []
    const left = obstacles.filter((text) => !rebuilt.some((title) => text.startsWith(`${title}: `)))
    const notes = rebuilt.map((title) => `${title}: rebuilt without ${name}; its unfinished jobs may run again`)
    return { ...report, state: 'removed', warnings: [...left, ...notes, ...unmoved, ...report.warnings, ...warnings] }
  }

  /** Rebuilds the job logs that wait for this machine, and returns their titles. A volume's rebuild is left to `roost recover`. */
  async #rebuildJobLogs(): Promise<string[]> {
    const { groups } = await recoverGroups(this.#parts, { isConfirmed: true, jobLogs: { dead: [this.#node.id] } })
    return groups.flatMap(({ state, title }) => (state === 'rebuilt' ? title : []))
  }

  async cancel(): Promise<RetirementReport> {
    const { state } = this.emptyReport()
    if (state === 'removed')
      throw new RoostError('CONFLICT', `${this.#node.name} has already been removed`, {
        hint: 'join it again with an empty data directory',
      })
    if (this.#parts.vo.roster.view.nodes.get(this.#node.id)?.isLeaving)
      throw new RoostError('CONFLICT', `the owner of ${this.#node.name} has run \`roost leave\``, {
        hint: 'run `roost leave --cancel` on that machine',
      })
    if (state === 'retiring') await this.#parts.vo.admin.setRetiring(this.#node.id, false)
    return this.emptyReport()
  }

  emptyReport(): RetirementReport {
    const { view } = this.#parts.vo.roster
    const node = this.#node
    const state = view.isRetired(node.id) ? 'removed' : view.retiring.has(node.id) ? 'retiring' : 'active'
    return { node, state, moving: [], runningCount: 0, obstacles: [], warnings: [] }
  }

  #obstacleIn({ hasQuorum, voters, missing }: GroupQuorum, survey: GridSurvey): string | undefined {
    const { id } = this.#node
    const list = (nodes: readonly PeerId[]): string => survey.namesOf(nodes).join(', ')
    if (!hasQuorum) {
      const names = survey.namesToStart(missing).join(', ')
      return `it has no quorum; ${names && `start ${names}, or `}run \`roost recover\``
    }
    const [staying, down] = [
      voters.filter((one) => one !== id),
      voters.filter((one) => one !== id && !survey.isUp(one)),
    ]
    // Silent voters lose their votes within a minute, which a machine that is leaving can wait for.
    const willShrink =
      this.#isOwn && down.length < staying.length && down.every((one) => availabilityOf(this.#parts.nodes.get(one)))
    if (!willShrink && down.length > 0 && 2 * down.length >= staying.length) {
      const remedy = survey.namesToStart(down).length > 0 ? 'start or remove' : 'remove'
      return `it would lose its quorum; first ${remedy} ${list(down)}`
    }
    return staying.length === 0 && survey.reports.size < 2
      ? 'no other machine can take it; start or add one first'
      : undefined
  }

  async #inspectLiveMachine(survey: GridSurvey, report: RetirementReport): Promise<void> {
    const { id, name } = this.#node
    const own = survey.reports.get(id)
    const { runningCount, results } = (own && (await survey.workloadOn(id, this.#isOwn ? undefined : 'move'))) ?? {}
    report.runningCount = runningCount ?? 0
    if (results) {
      if (results.pendingCount > 0) report.moving.push(`the results of finished units: ${results.pendingCount}`)
      report.obstacles.push(...results.losses)
    } else if (!this.#isOwn)
      report.warnings.push(
        `job output is not moved; what ${name} stores stays available only if another machine has a copy`,
      )
    const unreplicated = own?.unreplicated ?? []
    if (this.#isOwn && survey.reports.size + survey.silent.size < 2)
      report.obstacles.push(...unreplicated.map((text) => `no other machine is up to take ${text}`))
    else report.moving.push(...unreplicated)
    if (report.state === 'retiring' && (!own?.isRetiring || runningCount === undefined))
      report.moving.push(`a confirmation from ${name}`)
    if (own?.dormantKinds.length)
      report.warnings.push(
        `${name} has replicas of ${own.dormantKinds.join(', ')} that cannot move, because their plugin does not run there`,
      )
    if (own?.hasSetAside)
      report.obstacles.push(`${name} has changes that a recovery left out; run \`roost recover\` there`)
  }

  /** Waits for a machine that has gone down during its retirement. Only it knows which jobs it has yet to hand over. */
  #checkPresence(survey: GridSurvey, { state, moving }: RetirementReport): void {
    const { id, name } = this.#node
    if (state === 'active' || this.#parts.vo.roster.view.standingOf('node', id) === 'revoked') this.#seenUp.delete(id)
    else if (survey.reports.has(id)) this.#seenUp.add(id)
    else if (this.#seenUp.has(id))
      moving.push(`${name}, which has stopped answering (if it is lost for good, add --force)`)
  }

  /** `advance` refuses to revoke the last admin's only machine. Its owner may still take it out of the grid. */
  #checkLastAdmin({ obstacles, warnings }: RetirementReport): void {
    const { id, name } = this.#node
    const { admin } = this.#parts.vo
    if (id !== this.#parts.network.self || admin.keepsAdminMachine([id]) || !admin.keepsAdminMachine([])) return
    const problem = `${name} is the last admin's only machine`
    const remedy = 'appoint another admin first with `roost vo role MEMBER admin`'
    if (!this.#isOwn) obstacles.push(`${problem}; ${remedy}`)
    else warnings.push(`${problem}; without it, administering the grid takes \`roost vo recover FILE\` on another one`)
  }

  /** The first machine holds the grid's recovery key. */
  #checkFirstMachine(survey: GridSurvey, { obstacles, warnings }: RetirementReport): void {
    const { id, name } = this.#node
    const { founding, appointments } = this.#parts.vo.roster.view
    if (founding?.node !== id) return
    const hasOnlyKey = survey.isUp(id) && !appointments[0]?.isBackup
    if (hasOnlyKey && this.#isOwn)
      warnings.push("the only copy of the grid's recovery key stays in left/ in the data directory")
    else if (hasOnlyKey)
      obstacles.push(`${name} has the only copy of the grid's recovery key; run \`roost vo backup FILE\` there`)
  }
}

/** Finds a machine by name, id or id prefix. Removed machines match only if no other does. */
export function resolveMachine(parts: RecoveryDependencies, text: string): RetirementReport['node'] {
  const { view } = parts.vo.roster
  const all = Array.from(new GridSurvey(parts).names, ([id, name]) => ({ id, name }))
  const named = all.filter(({ name }) => name === text)
  // All ids start with the same 8 characters.
  const matching = named.length > 0 ? named : all.filter(({ id }) => text.length > 8 && id.startsWith(text))
  const current = matching.filter(({ id }) => view.standingOf('node', id) !== 'revoked')
  if (current.length > 1)
    throw new RoostError('ID_AMBIGUOUS', `"${text}" matches ${current.length} machines`, {
      hint: `give one id: ${current.map(({ id }) => `${id} (${parts.nodes.get(id)?.state ?? 'down'})`).join(', ')}`,
    })
  const machine = current[0] ?? matching[0]
  if (machine) return machine
  const guess = nearest(
    text,
    all.map(({ name }) => name),
  )
  throw new RoostError('NODE_NOT_FOUND', `no machine has the name or id "${text}"`, {
    hint: guess ? `did you mean ${guess}?` : 'list them with `roost vo members`',
  })
}
