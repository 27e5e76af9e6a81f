import { releaseOf } from '../../../overlay/index.ts'
import type { NodeReport } from '../../api/index.ts'
import type { Check } from './doctor-checks.ts'

type Node = Pick<NodeReport, 'name' | 'attributes' | 'isRevoked'>

const NAMES_COUNT_MAX = 5

/** Names the version of roost that a node runs, or last ran. */
export function versionText({ attributes }: Node): string {
  return releaseOf(attributes) ?? 'unknown'
}

/** Returns a warning if the grid's machines do not all report the same version. */
export function checkVersions(nodes: readonly Node[]): Check[] {
  // A machine that only the roster knows has no attributes, which is no sign of another version.
  const described = nodes.filter(({ isRevoked, attributes }) => !isRevoked && Object.keys(attributes).length > 0)
  const groups = Map.groupBy(described, versionText)
  if (groups.size < 2) return []
  const parts = [...groups].map(([version, group]) => `${version} on ${namesText(group)}`)
  return [
    {
      name: 'mixed versions',
      state: 'warning',
      detail: parts.sort(compareNaturally).join('; '),
      hint: 'upgrade the older machines; `roost nodes` lists them',
    },
  ]
}

function namesText(nodes: readonly Node[]): string {
  const names = nodes.map(({ name }) => name).sort(compareNaturally)
  const moreCount = names.length - NAMES_COUNT_MAX
  return names.slice(0, NAMES_COUNT_MAX).join(', ') + (moreCount > 0 ? ` and ${moreCount} more` : '')
}

function compareNaturally(one: string, other: string): number {
  return one.localeCompare(other, 'en', { numeric: true })
}
