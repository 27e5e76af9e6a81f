import { memberNames, mentionsKey, type MemberNames } from '../../overlay/index.ts'
import type { Session } from './session.ts'

/** How long an error message may be delayed to look up names. */
const LOOKUP_MS = 2_000

type Named = Parameters<typeof memberNames>[0]

/**
 * Replaces the ids of nodes and members in a message with their names. Protocol code and remote nodes know only ids, so
 * this is done where the message is printed. Ids stay as they are if the daemon cannot name them.
 */
export async function withNames(message: string, session: Pick<Session, 'fetch'>): Promise<string> {
  if (!mentionsKey(message)) return message
  const signal = AbortSignal.timeout(LOOKUP_MS)
  const load = async (list: 'nodes' | 'members'): Promise<MemberNames> => {
    try {
      const reply = (await (await session.fetch(`/${list}`, { signal })).json()) as Record<typeof list, Named>
      return memberNames(reply[list])
    } catch {
      return memberNames([])
    }
  }
  const [nodes, members] = await Promise.all([load('nodes'), load('members')])
  return members.inText(nodes.inText(message))
}
