import type { Workload } from '../../../overlay/contract/index.ts'
import { LEDGER_KIND, type Nodes } from '../../../overlay/index.ts'
import type { Status } from '../../api/index.ts'
import { missingVotersOf, type DaemonGroups } from '../../replica/index.ts'

interface Parts {
  readonly groups: Pick<DaemonGroups, 'list' | 'recovery'>
  readonly nodes: Pick<Nodes, 'get' | 'list'>
  readonly workload: Workload | undefined
}

/** Lists the groups with a replica on this node that have work but no quorum, and the machines that would restore it. */
export async function listOutages({ groups, nodes, workload }: Parts): Promise<NonNullable<Status['outages']>> {
  const stalled = groups.list().flatMap((group) => {
    const down = missingVotersOf(group, nodes)
    return down.length > 0 ? { ...group, down } : []
  })
  if (stalled.length === 0) return []
  const idle = new Set(await workload?.idleGroups?.())
  const names = new Map(nodes.list().map(({ id, name }) => [id, name]))
  return stalled
    .filter(({ id }) => !idle.has(id))
    .map(({ id, kind, name, configuration: { voters }, down }) => {
      const title = kind === LEDGER_KIND ? 'quota ledger' : groups.recovery.hooksOf(id)?.inspector?.title(name, names)
      const neededCount = Math.floor(voters.length / 2) + 1 - (voters.length - down.length)
      return { group: title ?? `${kind} ${name}`, down, neededCount: neededCount > 0 ? neededCount : down.length }
    })
}
