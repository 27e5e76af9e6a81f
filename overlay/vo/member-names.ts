import type { PeerId } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { EVERYONE } from './access-list.ts'

/** The length of a shortened id: the prefix that all ids share, and six more characters. */
const SHORT_ID_CHARS = 14

/** Matches a full or shortened id, unless it is part of a path or an address. */
const KEY = /(?<![\w/])12D3KooW\w{4,44}(?![\w/])/g

/** Returns whether a message contains the id of a node or member. */
export function mentionsKey(text: string): boolean {
  return text.search(KEY) !== -1
}

interface NamedMember {
  readonly id: PeerId
  readonly name: string
}

/** Formats member ids for display. Members choose their own names, so only the id identifies one. */
export interface MemberNames {
  /** The number of known members. */
  readonly count: number
  /** Returns the name, with the short id if another known member shares it, or only the short id if it is unknown. */
  short(id: PeerId): string
  /** Returns one word for a command line: the name if that is unique and plain, or else the id. */
  typed(id: PeerId): string
  /** Returns the full id, followed by the name if it is known. */
  full(id: PeerId): string
  /** Returns the name, if it is known. */
  nameOf(id: PeerId): string | undefined
  /** Replaces each known id in a message as `short` does, unless its name is beside it. */
  inText(text: string): string
}

/** Asks the daemon for the names that it knows. Falls back to ids if it fails. */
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

/** Returns the id of the member that a user typed. A full id needs no lookup. Throws `MEMBER_NOT_FOUND` or `ID_AMBIGUOUS`. */
export async function resolveMemberId(
  context: { fetch(url: string): Promise<{ json(): Promise<unknown> }> },
  text: string,
): Promise<PeerId> {
  if (/^12D3Koo\w{45}$/.test(text)) return text
  if (/^\.{0,2}$/.test(text)) throw new RoostError('USAGE', `expected a member's name or id, got "${text}"`)
  const response = await context.fetch(`http://roost/vo/members/${encodeURIComponent(text)}`)
  return ((await response.json()) as NamedMember).id
}

export function memberNames(members: readonly NamedMember[]): MemberNames {
  const names = new Map(members.map(({ id, name }) => [id, name]))
  const byName = Map.groupBy(members, ({ name }) => name)
  const short = (id: PeerId): string => {
    const name = names.get(id)
    const shortId = id.slice(0, SHORT_ID_CHARS)
    if (name === undefined) return shortId
    return byName.get(name)?.length === 1 ? name : `${name} (${shortId})`
  }
  return {
    count: members.length,
    short,
    typed: (id) => (/^[\w.-]+$/.test(short(id)) && short(id) !== EVERYONE ? short(id) : id),
    nameOf: (id) => names.get(id),
    inText: (text) =>
      text.replaceAll(KEY, (key, at: number) => {
        const [only, other] = members.filter(({ id }) => id.startsWith(key))
        if (!only?.name || other) return key
        const isNamed = text.endsWith(`${only.name} (`, at) || text.startsWith(` (${only.name})`, at + key.length)
        return isNamed ? key : short(only.id)
      }),
    full: (id) => (names.has(id) ? `${id} (${names.get(id)})` : id),
  }
}
