import { randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import {
  AUTHORITY_MS,
  CREDENTIAL_CONTEXT,
  credentialToSign,
  formatTicket,
  RoostError,
  TICKET_MS_MAX,
  TICKET_SECRET_BYTES,
} from '../../../../overlay/index.ts'
import { durationText } from '../../../../lib/terminal/index.ts'
import { fetchStatus } from '../../../client/index.ts'
import type { Invite, SessionsReport, Status } from '../../../api/index.ts'
import { loginTicketSigner, type CredentialSigner } from '../../../vo/index.ts'
import type { Flags } from '../../action.ts'
import { get } from '../../request.ts'
import type { Session } from '../../session.ts'
import { requestChange } from './change.ts'
import { endSessions, rowOf } from './sessions.ts'
import { openSshKey } from './ssh-signer.ts'

type AccountReport = SessionsReport & Pick<Status, 'grid'>

/** Implements `roost invite --self`. */
export async function inviteSelf(session: Session, ttlMs: number): Promise<void> {
  const { ticket, expiresAtMs, member } = await createLoginTicket(session, ttlMs)
  session.output.document({ ticket, expiresAtMs })
  session.output.line(ticket)
  session.output.progress(
    `anyone with this ticket can log in as ${member.name}, once, within ${durationText(ttlMs)}; on your other machine, run \`roost join TICKET\``,
  )
}

/** Creates a ticket that logs in as the user, once. The secret is drawn here, so that no daemon can log in with it. */
export async function createLoginTicket(
  session: Session,
  ttlMs: number,
): Promise<Invite & Pick<AccountReport, 'member'>> {
  if (ttlMs < 1_000 || ttlMs > TICKET_MS_MAX)
    throw new RoostError('USAGE', "a ticket's lifetime must be between 1 second and 30 days")
  const account = await fetchAccount(session)
  const { grid, member, witness } = account
  if (!witness)
    throw new RoostError(
      'ADDRESS_UNAVAILABLE',
      'cannot create a ticket: this machine has no address and reaches no node',
      { hint: 'run `roost node net check`' },
    )
  const secret = Uint8Array.from(randomBytes(TICKET_SECRET_BYTES))
  const expiresAtMs = Math.floor((Date.now() + ttlMs) / 1_000) * 1_000
  const ticket = formatTicket({ ...grid, addresses: witness.addresses, secret, expiresAtMs, isLogin: true })
  await register(session, account, loginTicketSigner(secret), {
    name: 'ticket',
    ticket: { witness: witness.peer, expiresAtMs },
  })
  return { ticket, expiresAtMs, member }
}

export async function sshKeys(session: Session): Promise<void> {
  const { output } = session
  const account = await fetchAccount(session)
  const keys = account.credentials.filter(({ kind, state }) => kind === 'ssh-key' && state === 'active')
  output.document({ keys, address: addressOf(account) })
  if (keys.length === 0) return output.progress('no SSH keys; register one with `roost vo ssh-key add`')
  output.table(keys.map(rowOf), ['name', 'id', 'fingerprint', 'since', 'from'])
  printUsage(session, account)
}

export async function addSshKey(session: Session, [file]: readonly string[], flags: Flags): Promise<void> {
  const key = openSshKey(file, session.host.env)
  const name = String(flags['name'] ?? key.name)
  const account = await fetchAccount(session)
  const fingerprint = await register(session, account, key.sign, { name })
  session.output.document({ name, fingerprint, address: addressOf(account) })
  session.output.line(`the SSH key ${name} (${fingerprint}) can now log in as ${account.member.name}`)
  printUsage(session, account)
}

export async function removeSshKey(session: Session, targets: readonly string[], flags: Flags): Promise<void> {
  await endSessions(session, { targets: [...targets], kind: 'ssh-key', isStolen: flags['stolen'] === true })
}

async function fetchAccount(session: Session): Promise<AccountReport> {
  return { ...(await get<SessionsReport>(session, '/vo/sessions')), grid: (await fetchStatus(session.fetch)).grid }
}

/** Registers a credential, and returns its public name. */
async function register(
  session: Session,
  { grid, member: { id: member } }: AccountReport,
  sign: CredentialSigner,
  terms: { readonly name: string; readonly ticket?: { readonly witness: string; readonly expiresAtMs: number } },
): Promise<string> {
  const request = {
    ...terms,
    ...(await sign(CREDENTIAL_CONTEXT, credentialToSign(grid.fingerprint, { member, ...terms }))),
  }
  await requestChange(session, 'credential', request, (body) => {
    if (!isDeepStrictEqual(body, { member, ...request }))
      throw new RoostError('DENIED', 'the shared daemon asked you to sign for a different key', {
        hint: 'stop using it with `roost leave`, and tell an admin',
      })
  })
  return request.key
}

/** Returns a ticket without a secret, which only says where the grid is. */
function addressOf({ grid, witness }: AccountReport): string | undefined {
  const secret = new Uint8Array(TICKET_SECRET_BYTES)
  return (
    witness &&
    formatTicket({
      ...grid,
      addresses: witness.addresses,
      secret,
      expiresAtMs: Date.now() + AUTHORITY_MS,
      isLogin: true,
    })
  )
}

function printUsage({ output }: Session, account: AccountReport): void {
  const address = addressOf(account)
  output.progress('on a machine of the grid, log in with `roost vo login`')
  if (address)
    output.progress(`on any other, add the grid's address, which is no secret: \`roost vo login ${address}\``)
}
