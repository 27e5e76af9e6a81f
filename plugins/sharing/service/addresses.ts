import type { Members } from '../../../overlay/contract/index.ts'
import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { DEFAULT_SPACE, OLD_DEFAULT_SPACE, PERSONAL_GROUP, type SpaceAddress } from '../protocol/index.ts'

/** Translates between the names of spaces, which depend on who asks, and the places where they are stored. */

const MEMBER_ID = /^12D3Koo\w{45}$/

/** Returns where the space is that a member calls by a name. Throws `MEMBER_NOT_FOUND` or `ID_AMBIGUOUS` for `@NAME`. */
export function addressOf(name: string, by: PeerId, members: Members | undefined): SpaceAddress {
  if (name === DEFAULT_SPACE) return { group: PERSONAL_GROUP, member: by }
  if (name === OLD_DEFAULT_SPACE) return { group: DEFAULT_SPACE }
  if (name === PERSONAL_GROUP)
    throw new RoostError('USAGE', `the name ${name} is reserved`, { hint: 'choose another name for the space' })
  if (!name.startsWith('@')) return { group: name }
  const member = name.slice(1)
  // The id of a member who has left still leads to their space.
  return { group: PERSONAL_GROUP, member: MEMBER_ID.test(member) || !members ? member : members.resolve(member).id }
}

/** Returns the name that leads a member to their own or another's default space. */
export function personalNameOf(member: PeerId, by: PeerId, members: Members | undefined): string {
  if (member === by) return DEFAULT_SPACE
  const name = members?.get(member)?.name
  const namesakes = members?.list().filter((one) => one.name === name) ?? []
  return `@${namesakes.length === 1 && namesakes[0]?.id === member ? name : member}`
}
