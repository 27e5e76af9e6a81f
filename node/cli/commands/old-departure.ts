import { splitGroupId, type SurveyedReplica } from '../../../overlay/index.ts'
import type { NodeReport, Status } from '../../api/index.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'

type Replica = Pick<SurveyedReplica, 'id' | 'voters'>

/** What releases 0.1 to 0.3 call themselves. */
const OLD_VERSION = '0.1.0'

/**
 * Returns whether to believe that a group, given by its title, is unavailable after the daemon has stopped. Call it
 * before the stop. A daemon of release 0.3 lists every group that has not taken its vote away, which a newer leader does
 * not do if the group keeps its quorum anyway.
 */
export async function loadOutageFilter(session: Session): Promise<(title: string) => boolean> {
  try {
    const { id, version } = await get<Status>(session, '/status')
    if (version !== OLD_VERSION) return () => true
    const { replicas } = await send<{ replicas: Replica[] }>(session, 'POST', '/node/replicas', {})
    const { nodes } = await get<{ nodes: NodeReport[] }>(session, '/nodes')
    return outageFilterOf(
      replicas,
      new Set(nodes.flatMap((node) => (node.state === 'alive' && node.id !== id ? node.id : []))),
    )
  } catch {
    // The daemon's own report stands.
    return () => true
  }
}

/** Accepts the titles of groups without a majority in `staying`. Only a volume's title can be told from its group's id. */
export function outageFilterOf(replicas: readonly Replica[], staying: ReadonlySet<string>): (title: string) => boolean {
  const stalled = replicas
    .filter(({ voters }) => voters.length > 0 && 2 * voters.filter((node) => staying.has(node)).length <= voters.length)
    .map(({ id }) => splitGroupId(id))
  return (title) =>
    stalled.some(({ kind, name }) => (kind === 'volume' ? title === `volume ${name}` : !title.startsWith('volume ')))
}
