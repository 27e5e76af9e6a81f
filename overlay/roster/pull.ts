import { shape, type PeerId, type ShapeOf } from '../env/index.ts'
import type { Roster } from './roster.ts'
import { BODY_CHARS_MAX, bytesOf, rosterStatementShape, type RosterStatement } from './statement.ts'

/** The size at which a page ends. A page always holds at least one statement. */
export const PAGE_BYTES = 128 * 1024
export const ROSTER_MESSAGE_BYTES_MAX = 3 * BODY_CHARS_MAX + 8_192
/** The most pages in one pull, which is enough for a full roster. */
const PAGES_COUNT_MAX = 2_048

/** Asks for the statements outside these buckets, from a position in the peer's order of arrival. */
export const rosterPullShape = shape.record({ buckets: shape.list(shape.text(44), 64), from: shape.integer() })
export type RosterPull = ShapeOf<typeof rosterPullShape>

export const rosterPageShape = shape.record({
  statements: shape.list(rosterStatementShape, 256),
  /** The position at which to continue. Absent on the last page. */
  next: shape.optional(shape.integer(1)),
})
export type RosterPage = ShapeOf<typeof rosterPageShape>

/** Answers a node's pull. A revoked node gets the statements up to its revocation, and none that came later. */
export function rosterPage(
  roster: Roster,
  peer: PeerId,
  { buckets, from }: RosterPull,
  bytesMax = PAGE_BYTES,
): RosterPage {
  const mayLack = roster.summary.mayLack(buckets)
  const statements: RosterStatement[] = []
  let bytes = 0
  for (const [offset, { id, statement }] of roster.entries.slice(from, visibleCount(roster, peer)).entries()) {
    if (!mayLack(id)) continue
    bytes += bytesOf(statement)
    if (bytes > bytesMax && statements.length > 0) return { statements, next: from + offset }
    statements.push(statement)
  }
  return { statements }
}

function visibleCount({ view, entries }: Roster, peer: PeerId): number {
  if (view.isDissolved || view.standingOf('node', peer) !== 'revoked') return entries.length
  const ids = [peer, ...(view.nodes.get(peer)?.owners ?? [])].map((key) => key && view.revocations.get(key)?.id)
  ids.push(view.loggedOutNodes.get(peer))
  return entries.findLastIndex(({ id }) => ids.includes(id)) + 1
}

/** Fetches what a peer has and this roster lacks. The peer need not be trusted. Rejects with the errors of `ask`. */
export async function pullRoster(roster: Roster, ask: (pull: RosterPull) => Promise<unknown>): Promise<void> {
  for (let from = 0, count = 0; count < PAGES_COUNT_MAX; count++) {
    const { statements, next } = rosterPageShape(await ask({ buckets: roster.summary.buckets, from }), 'page')
    if (roster.merge(statements, 'unadmitted').isForged || next === undefined || next <= from) return
    from = next
  }
}
