import type { PluginCheck } from '../../overlay/contract/index.ts'
import { peersOf } from '../../overlay/index.ts'
import { listSetAside } from './set-aside.ts'
import { GridSurvey, type RecoveryDependencies } from './survey.ts'

const ASK_MS = 2_000
/** In a larger grid, only the groups that have a replica on this machine are checked. */
const SURVEYED_COUNT_MAX = 64

/** Returns the problems with replica groups for `roost doctor`. */
export async function checkRecovery(parts: RecoveryDependencies): Promise<PluginCheck[]> {
  const { view } = parts.vo.roster
  const local = parts.groups.list()
  const isSmall = view.nodes.size <= SURVEYED_COUNT_MAX
  const among = [...new Set([parts.network.self, ...local.flatMap(({ configuration }) => peersOf(configuration))])]
  const survey = await GridSurvey.take(parts, { timeoutMs: ASK_MS, ...(!isSmall && { among }) })
  const lost = survey.quorums.filter(
    ({ group, hasQuorum }) => !hasQuorum && (isSmall || local.some(({ id }) => id.startsWith(`${group}.`))),
  )
  const missing = new Set(lost.flatMap((one) => one.missing))
  const down = survey.namesToStart(missing).join(', ')
  const checks: PluginCheck[] = []
  const add = (
    name: string,
    state: PluginCheck['state'],
    subjects: readonly string[],
    problem: string,
    hint: string,
  ): void => {
    if (subjects.length > 0) checks.push({ name, state, detail: `${subjects.join(', ')}: ${problem}`, hint })
  }
  add(
    'quorum',
    'failed',
    lost.map(({ group }) => survey.titleOf(group)),
    `no quorum without the replicas on ${survey.namesOf(missing).join(', ')}`,
    down
      ? `start ${down}; if machines or their disks are lost for good, run \`roost recover\``
      : 'those replicas cannot vote, as after a restore or a revocation; run `roost recover`',
  )
  add(
    'set-aside replicas',
    'warning',
    (await listSetAside(parts)).map(({ title }) => title),
    'this machine has changes that a recovery left out',
    "a volume's files merge by themselves; save anything else with `roost recover --export DIR`, then run `roost recover --discard`",
  )
  for (const { title, detail, hint } of parts.groups.recovery.mergeNotes())
    add('merge', 'warning', [title], detail, hint)
  add(
    'retiring nodes',
    'warning',
    survey.namesOf([...view.retiring].filter((id) => view.standingOf('node', id) === 'active')),
    'the removal is not finished',
    'repeat `roost node rm NAME` or `roost leave`, or add --cancel to keep the machine',
  )
  return [...checks, ...checkSoleVoters(survey)]
}

/** Names the groups that would wait for one machine if it failed, although they have other replicas. */
function checkSoleVoters(survey: GridSurvey): PluginCheck[] {
  const found = survey.quorums.flatMap(({ group, hasQuorum, voters, best }) => {
    if (!hasQuorum || voters.length !== 1 || !best?.learners.length) return []
    const upCount = best.learners.filter((peer) => survey.reports.has(peer)).length
    return { title: survey.titleOf(group), check: describeSoleVoter(survey.namesOf(voters).join(), upCount) }
  })
  const byDetail = Map.groupBy(found, ({ check }) => check.detail)
  return [...byDetail.values()].flatMap((same) => {
    const titles = same.map(({ title }) => title).join(', ')
    return same.slice(0, 1).map(({ check }) => ({ ...check, detail: `${titles}: ${check.detail}` }))
  })
}

function describeSoleVoter(voter: string, standbysUpCount: number): PluginCheck {
  const name = 'votes'
  const risk = `only ${voter} votes; if it fails suddenly, changes wait for it or for \`roost recover\``
  if (standbysUpCount === 1) return { name, state: 'ok', detail: `with two replicas up, ${risk}` }
  if (standbysUpCount === 0)
    return {
      name,
      state: 'warning',
      detail: `new changes are stored only on ${voter}, because the other replicas are away`,
      hint: 'they catch up when their machines return',
    }
  return {
    name,
    state: 'warning',
    detail: `the other replicas' availability is \`sometimes\`, so ${risk}`,
    hint: 'to survive the loss of any one machine, run `roost node availability always` on a second one that stays up',
  }
}
