import { setTimeout as sleep } from 'node:timers/promises'
import {
  LEDGER_KIND,
  orderRebuild,
  RoostError,
  splitGroupId,
  type GroupContents,
  type GroupQuorum,
  type PeerId,
} from '../../overlay/index.ts'
import type { RecoveryReport } from '../api/index.ts'
import { listSetAside } from './set-aside.ts'
import { GridSurvey, type RecoveryDependencies } from './survey.ts'

/** How long a recovery waits for the rebuilt groups to have leaders. */
const READY_MS_MAX = 120_000
const POLL_MS = 200
const FIND_MS = 2_000

type LostGroup = RecoveryReport['groups'][number]

/** Selects the groups to recover. Default: all. */
export interface RecoveryScope {
  readonly volume?: string | undefined
  /** Selects the job logs, or the one with this name, whose missing voters have all been declared dead. */
  readonly jobLogs?: { readonly name?: string; readonly dead: readonly PeerId[] }
}

/**
 * Reports the groups that have lost their quorum. With `isConfirmed`, also rebuilds them and waits until they work. A member
 * who is not an admin rebuilds only their own volumes or, with `jobLogs`, the logs of their own machines.
 */
export async function recoverGroups(
  parts: RecoveryDependencies,
  { isConfirmed, volume, jobLogs }: RecoveryScope & { readonly isConfirmed: boolean },
): Promise<RecoveryReport> {
  const survey = await GridSurvey.take(parts)
  const isMeant = (group: string): boolean => volume === undefined || group === `volume.${volume}`
  const quorums = survey.quorums.filter((quorum) =>
    jobLogs ? lacksOnlyDead(parts, quorum, jobLogs) : isMeant(quorum.group),
  )
  const lost = quorums.filter(({ hasQuorum }) => !hasQuorum)
  const contents = await survey.describe(lost.flatMap(({ best }) => best ?? []))
  const vanished = jobLogs ? [] : (await findVanished(parts, survey)).filter(({ name }) => isMeant(name))
  const groups = [...describeLost(survey, lost, contents), ...vanished]
  if (volume !== undefined && quorums.length + vanished.length === 0)
    throw new RoostError('VOLUME_NOT_FOUND', `no reachable machine has a replica of volume ${volume}`, {
      hint: 'check the name with `roost fs ls`, or start the machines that are down',
    })
  if (isConfirmed) {
    const { admin } = parts.vo
    const isAdmin = admin.canSign
    const chosen = isAdmin ? lost : selectOwned(parts, lost, contents, jobLogs ? 'jobs' : 'volume')
    const orders = chosen.flatMap((quorum) =>
      quorum.best ? orderRebuild(quorum.best, quorum, parts.network.runtime.rng) : [],
    )
    if (orders.length > 0) await (isAdmin ? admin.rebuild(orders) : admin.rebuildOwn(orders))
    // Also wait for the rebuilds of an interrupted run.
    const earlier = quorums.flatMap(({ best, rebuild }) => (rebuild && best?.state === 'rebuilding' ? rebuild : []))
    await waitForLeaders(
      parts,
      [...earlier, ...orders].map(({ group }) => group),
      [...survey.reports.keys()],
    )
    // The rebuilt ledger may lack grants. A new one takes over its history, and counts all jobs and volumes again.
    if (isAdmin && groups.some(({ name }) => name.startsWith(`${LEDGER_KIND}.`))) await parts.quotas.recover(true)
    const isChosen = (name: string): boolean => isAdmin || orders.some(({ group }) => group === name)
    for (const group of groups) if (group.state === 'lost' && isChosen(group.name)) group.state = 'rebuilt'
  }
  const silent = survey.namesOf(survey.silent).join(', ')
  const warnings = silent
    ? [`the replicas on ${silent} were not examined; upgrade roost there, or try again if it is busy`]
    : []
  return { groups, setAside: await listSetAside(parts), warnings }
}

function lacksOnlyDead(
  { vo }: RecoveryDependencies,
  { group, missing }: GroupQuorum,
  { name, dead }: NonNullable<RecoveryScope['jobLogs']>,
): boolean {
  const id = splitGroupId(group)
  const isDead = (node: PeerId): boolean => dead.includes(node) || vo.roster.view.revocations.get(node)?.isDead === true
  return id.kind === 'jobs' && id.name === (name ?? id.name) && missing.every(isDead)
}

/** Selects the lost groups that this node's user may rebuild without being an admin. Throws if others own them all. */
function selectOwned(
  { vo }: RecoveryDependencies,
  lost: readonly GroupQuorum[],
  contents: ReadonlyMap<string, GroupContents>,
  kind: string,
): GroupQuorum[] {
  const owned = lost.filter(
    ({ group, best }) => best && splitGroupId(group).kind === kind && contents.get(best.id)?.owner === vo.admin.member,
  )
  if (owned.length === 0 && lost.length > 0) vo.admin.requireCanSign()
  return owned
}

function describeLost(
  survey: GridSurvey,
  lost: readonly GroupQuorum[],
  contents: ReadonlyMap<string, GroupContents>,
): LostGroup[] {
  return lost.map(({ group: name, best, voters, missing, rebuild }) => {
    const about = {
      name,
      title: survey.titleOf(name),
      replicas: survey.namesOf(voters),
      missing: survey.namesOfDown(missing),
      revoked: survey.namesOfRevoked(missing),
    }
    if (!best) return { ...about, ...withoutSurvivor(name) }
    const [source = ''] = survey.namesOf([best.node])
    const { summary, losses = [], warnings = [] } = contents.get(best.id) ?? {}
    const isRollback = rebuild !== undefined && best.state === 'set-aside'
    const changes = isRollback ? 'all changes since the previous recovery' : `changes that never reached ${source}`
    const notes = survey
      .namesOf(missing.filter((id) => survey.isUp(id)))
      .map((node) => `${node} is up, but its replica cannot vote, as after a restore`)
    return {
      ...about,
      state: 'lost',
      source,
      contents: summary,
      mayLose: [changes, ...losses],
      warnings: [...notes, ...warnings],
    }
  })
}

/** Lists the groups that the roster or the directory still names, but of which no reachable machine has a replica. */
export async function findVanished({ groups, vo }: RecoveryDependencies, survey: GridSurvey): Promise<LostGroup[]> {
  const { view } = vo.roster
  const { ledger } = view
  const published = await groups.published(FIND_MS)
  const known = new Set(survey.quorums.map(({ group }) => group))
  const vanished = published.filter(
    ({ group, members }) =>
      !group.startsWith(`${LEDGER_KIND}.`) &&
      !members.some((id) => survey.isUp(id)) &&
      !members.every((id) => view.isRetired(id)),
  )
  if (ledger && survey.silent.size === 0) vanished.push({ group: `${LEDGER_KIND}.${ledger.name}`, members: [] })
  return [...new Map(vanished.map(({ group, members }) => [group, members]))]
    .filter(([name]) => !known.has(name))
    .map(([name, members]) => ({
      name,
      title: survey.titleOf(name),
      replicas: survey.namesOf(members),
      missing: survey.namesOf(members),
      revoked: survey.namesOfRevoked(members),
      ...withoutSurvivor(name),
    }))
}

function withoutSurvivor(name: string): Pick<LostGroup, 'state' | 'mayLose' | 'warnings'> {
  return name.startsWith(`${LEDGER_KIND}.`)
    ? { state: 'lost', mayLose: ['the record of core-hours used'], warnings: [] }
    : { state: 'unrecoverable', mayLose: ['everything: no reachable machine has a replica'], warnings: [] }
}

async function waitForLeaders(
  parts: RecoveryDependencies,
  groups: readonly string[],
  among: readonly string[],
): Promise<void> {
  const { runtime } = parts.network
  const untilMs = runtime.nowMs + READY_MS_MAX
  for (let pending = groups; pending.length > 0;) {
    await sleep(POLL_MS)
    const survey = await GridSurvey.take(parts, { among })
    const led = survey.quorums.filter(({ hasQuorum, best }) => hasQuorum && best?.state === 'leader')
    pending = pending.filter((name) => !led.some(({ group }) => group === name))
    if (pending.length > 0 && runtime.nowMs > untilMs)
      throw new RoostError(
        'GROUP_UNREACHABLE',
        `not rebuilt yet: ${pending.map((name) => survey.titleOf(name)).join(', ')}`,
        {
          certain: false,
          hint: 'run `roost doctor` on the surviving machines, then repeat `roost recover --yes`',
        },
      )
  }
}
