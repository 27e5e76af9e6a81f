import { useMemo } from 'preact/hooks'
import type { MembersReport, PermissionsReport } from '../../node/surface/index.ts'
import { memberNames } from '../../overlay/vo/member-names.ts'
import { UNKNOWN } from './format.ts'
import { useQuery } from './live.ts'

/** Names change rarely, and the roster of a large grid is long. */
const NAMES_POLL_MS = 30_000

/** Returns the name of a member or machine, with a short id if the name is not unique. */
export type NameOf = (id: string) => string

export function rosterNames({ members, nodes }: MembersReport): NameOf {
  const people = memberNames(members)
  const machines = memberNames(nodes.filter(({ id, name }) => name !== id))
  return (id) => (people.nameOf(id) === undefined ? machines : people).short(id)
}

export function useRosterNames(): NameOf {
  const { data } = useQuery<MembersReport>('/vo/members', { everyMs: NAMES_POLL_MS })
  return useMemo(() => (data ? rosterNames(data) : () => UNKNOWN), [data])
}

/** Turns the daemon's reason for refusing something into sentences. */
export function refusalText(refusal: PermissionsReport['admin']): string | undefined {
  if (!refusal) return undefined
  return [refusal.message, refusal.hint].map((text) => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`).join(' ')
}
