import { join } from 'node:path'
import type { Member } from '../../../../overlay/contract/index.ts'
import { isMemberName, RoostError, type Plain, type Ticket, type TicketContact } from '../../../../overlay/index.ts'
import { loadGuestClient, makeDataDir } from '../../../client/index.ts'
import { decode, encode } from '../../../codec/index.ts'
import { GUEST_FILE, writeFileAtomic } from '../../../data/index.ts'
import { openUser, removeLogin, storeMemberCertificate } from '../../../keys/index.ts'
import { requestAdmission, selfSign } from '../../../vo/index.ts'
import type { Session } from '../../session.ts'
import { clearPendingJoin } from '../pending-join.ts'
import type { SharedDaemon } from './shared-daemon.ts'

const REPLY_BYTES_MAX = 16_384

/** Has a shared daemon pass a join or login request on to a node, and returns the reply. */
export async function enrol(
  { host: { env }, signal }: Session,
  daemon: SharedDaemon,
  contact: TicketContact,
  request: Plain,
): Promise<unknown> {
  const fetch = (await loadGuestClient()).anonymousFetch(daemon, { env, signal })
  const response = await fetch('/guest/enrol', {
    method: 'POST',
    body: encode({ ...contact, request }) as Uint8Array<ArrayBuffer>,
  })
  return decode(new Uint8Array(await response.arrayBuffer()), { bytesMax: REPLY_BYTES_MAX })
}

/** Makes the user a new member through a shared daemon, which never sees the ticket's secret. */
export async function joinAsGuest(session: Session, daemon: SharedDaemon, ticket: Ticket): Promise<Member> {
  const { userDir, userName: name } = await session.settings()
  if (!isMemberName(name)) throw new RoostError('USAGE', `invalid member name ${JSON.stringify(name)}`)
  const user = await openUser(userDir)
  const { reply } = await requestAdmission(
    ticket,
    { node: daemon.node, nodeName: undefined, user, userName: name, isGuest: true },
    (addresses, request) => enrol(session, daemon, { peer: addresses[0]?.split('/').at(-1) ?? '', addresses }, request),
  )
  const { member: issued } = reply as { readonly member?: Uint8Array }
  await storeMemberCertificate(
    user,
    ticket.fingerprint,
    issued ?? (await selfSign(user.key, { role: 'member', name, wallMs: Date.now() })),
  )
  await removeLogin(userDir, ticket.fingerprint)
  return { id: user.id, name }
}

/** Makes the user's later commands go to this daemon. */
export async function rememberDaemon(session: Session, { uid, account, node, grid }: SharedDaemon): Promise<void> {
  const { dataDir } = await session.settings()
  makeDataDir(dataDir)
  await writeFileAtomic(join(dataDir, GUEST_FILE), `${JSON.stringify({ uid, account, node, grid }, undefined, 2)}\n`)
  clearPendingJoin(dataDir)
}
