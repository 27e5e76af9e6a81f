import { join } from 'node:path'
import { generateKey, openUser, storeMemberCertificate, type User } from '../../node/keys/index.ts'
import { requestAdmission, selfSign } from '../../node/vo/index.ts'
import { askToJoin, ticketOf, type Inviter } from './insider.ts'
import type { Machine } from './machine.ts'

/** Creates `count` members without machines. They join like the guests of a shared daemon. */
export async function makeUsers(
  machine: Inviter & Pick<Machine, 'home'>,
  fingerprint: string,
  count: number,
): Promise<User[]> {
  if (count === 0) return []
  const ticket = await ticketOf(machine, { uses: count })
  const users: User[] = []
  for (let index = 0; index < count; index++) {
    const user = await openUser(join(machine.home, `user-${index}`))
    const name = `user ${index}`
    // Each key may ask only a few times a minute.
    const key = generateKey()
    const applicant = { node: key.id, nodeName: undefined, user, userName: name, isGuest: true }
    await requestAdmission(ticket, applicant, (addresses, request) =>
      askToJoin(key, addresses, { ...(request as object), isGuest: true }),
    )
    const certificate = await selfSign(user.key, { role: 'member', name, wallMs: Date.now() })
    await storeMemberCertificate(user, fingerprint, certificate)
    users.push(user)
  }
  return users
}
