import {
  announcedFormat,
  RoostError,
  splitGroupId,
  type GroupContents,
  type GroupQuorum,
  type PeerId,
} from '../../overlay/index.ts'
import type { GridSurvey, RecoveryDependencies } from './survey.ts'

/** The catalog format of release 0.4, the first that obeys a volume's owner. */
const OWNER_FORMAT = 6

/**
 * Selects the lost groups that this node's user may rebuild without being an admin. Throws if there are none, or if a
 * machine with a replica might ignore the order, and go on with the old group.
 */
export function selectOwned(
  { vo, nodes }: RecoveryDependencies,
  survey: GridSurvey,
  lost: readonly GroupQuorum[],
  contents: ReadonlyMap<string, GroupContents>,
): GroupQuorum[] {
  const isOld = (node: PeerId): boolean =>
    vo.roster.view.standingOf('node', node) !== 'revoked' &&
    (announcedFormat(nodes.get(node)?.attributes ?? {}, 'CatalogFormat') ?? 0) < OWNER_FORMAT
  const old = new Set<PeerId>()
  const owned = lost.filter(({ group, best }) => {
    if (!best || splitGroupId(group).kind !== 'volume') return false
    const { owner, format = 0 } = contents.get(best.id) ?? {}
    if (owner !== vo.admin.member) return false
    // A volume never gets a replica that cannot read its format.
    if (format < OWNER_FORMAT) for (const node of [...best.voters, ...best.learners].filter(isOld)) old.add(node)
    return true
  })
  // An older source does not tell who owns its volumes.
  if (owned.length === 0)
    for (const { group, best } of lost)
      if (best && splitGroupId(group).kind === 'volume' && !contents.get(best.id)?.owner && isOld(best.node))
        old.add(best.node)
  if (old.size > 0)
    throw new RoostError(
      'NODE_TOO_OLD',
      `only an admin can recover a volume with replicas on an older or unknown roost version: ${survey.namesOf(old).join(', ')}`,
      { hint: 'upgrade roost there, or ask an admin to run `roost recover --yes`' },
    )
  if (owned.length === 0 && lost.length > 0) vo.admin.requireCanSign()
  return owned
}
