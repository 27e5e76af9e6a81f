import type { PeerId } from '../env/index.ts'

/** The length of a shortened id: the prefix that all ids share, and six more characters. */
const SHORT_ID_CHARS = 14

interface NamedMember {
  readonly id: PeerId
  readonly name: string
}

/** Formats member ids for display. Members choose their own names, so only the id identifies one. */
export interface MemberNames {
  /** Returns the name, with the short id if another known member shares it, or only the short id if it is unknown. */
  short(id: PeerId): string
  /** Returns the full id, followed by the name if it is known. */
  full(id: PeerId): string
}

/** Asks the daemon for the names that it knows. Falls back to ids if it fails, as an older daemon does. */
export async function loadMemberNames(context: {
  readonly output: { readonly json: boolean }
  fetch(url: string): Promise<{ json(): Promise<unknown> }>
}): Promise<MemberNames> {
  if (context.output.json) return memberNames([])
  try {
    const { members } = (await (await context.fetch('http://roost/members')).json()) as { members: NamedMember[] }
    return memberNames(members)
  } catch {
    return memberNames([])
  }
}

export function memberNames(members: readonly NamedMember[]): MemberNames {
  const names = new Map(members.map(({ id, name }) => [id, name]))
  const byName = Map.groupBy(members, ({ name }) => name)
  return {
    short(id) {
      const name = names.get(id)
      const shortId = id.slice(0, SHORT_ID_CHARS)
      if (name === undefined) return shortId
      return byName.get(name)?.length === 1 ? name : `${name} (${shortId})`
    },
    full: (id) => (names.has(id) ? `${id} (${names.get(id)})` : id),
  }
}
