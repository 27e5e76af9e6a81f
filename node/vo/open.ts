import { dirname } from 'node:path'
import {
  RoostError,
  isMemberName,
  isVoName,
  Roster,
  joinReplyShape,
  parseTicket,
  ticketPeer,
} from '../../overlay/index.ts'
import type { RosterOptions, Plain, Ticket } from '../../overlay/index.ts'
import { makePrivateDirectory } from '../data/index.ts'
import { createCrypto, loadMemberCertificate, storeMemberCertificate, withSshKeys } from '../keys/index.ts'
import type { Key, User } from '../keys/index.ts'
import { createAuthority, selfSign } from './authority.ts'
import { CertificateChecker, readAuthority } from './check.ts'
import type { Certified } from './check.ts'
import { CredentialFiles } from './credential-files.ts'
import { friendlyVoName, systemUserName } from './names.ts'
import { foundRoster } from './founding.ts'
import { GridUser, removeEndedLogin } from './grid-user.ts'
import { loginRequestFor, memberInReply, PendingLogin, requestAdmission } from './joining/index.ts'
import { RosterFile } from './roster-file.ts'
import { Vo } from './vo.ts'
import type { VoDependencies } from './vo.ts'

/** Obtains a `Vo` by creating a grid, loading saved credentials or redeeming a ticket. */

export interface CreateVoOptions {
  /** The grid's name. Default: a generated name. */
  readonly name?: string | undefined
  /** The first member's name. Default: the login name. */
  readonly userName?: string | undefined
}

export interface JoinOptions {
  readonly ticket: string
  /** The new member's name. Default: the login name. */
  readonly userName?: string | undefined
  /** Saves the ticket's labels. It runs before anything else is stored, since a node that has joined cannot ask again. */
  readonly onLabels?: (labels: readonly string[]) => Promise<void>
  /**
   * Sends one `JOIN_PROTOCOL` request to the node at these multiaddrs, authenticating both sides by their node keys.
   */
  readonly request: (addresses: readonly string[], request: Plain) => Promise<unknown>
}

/**
 * Creates a grid, with the authority's key in this data directory, this node as its first node and the user as its
 * first member. Throws `USAGE` for an invalid name, `ALREADY_JOINED`, and disk and key file errors.
 */
export async function createVo(parts: VoDependencies, options: CreateVoOptions = {}): Promise<Vo> {
  const name = options.name ?? friendlyVoName()
  if (!isVoName(name))
    throw new RoostError('USAGE', `invalid grid name ${JSON.stringify(name)}`, {
      hint: 'use up to 40 letters, digits, `.`, `_` and `-`',
    })
  const userName = checkedUserName(options.userName)
  const files = new CredentialFiles(parts.data)
  if ((await files.load()) !== undefined) throw alreadyJoined('this machine is already a member of a grid')
  const wallMs = wallOf(parts)
  const authority = await createAuthority(await files.createAuthorityKey(), { name, wallMs })
  const { nodeKey, user } = parts
  const { fingerprint, certificate } = authority
  if (user) await makeMember(user, fingerprint, { name: userName, wallMs })
  await files.store({
    authority: certificate,
    node: await selfSign(nodeKey, { role: 'node', name: nodeKey.id, wallMs }),
    authorityPeer: nodeKey.id,
    authorityAddresses: [],
  })
  return requireLoaded(await loadVo(parts), fingerprint)
}

/**
 * Loads this node's grid, or returns undefined if it has not joined one. Expired certificates are replaced if the
 * roster lists their keys. Throws `CREDENTIAL_INVALID` if the files are corrupt or belong to another node key, and disk
 * and key file errors.
 */
export async function loadVo(parts: VoDependencies): Promise<Vo | undefined> {
  const files = new CredentialFiles(parts.data)
  const credentials = await files.load()
  if (credentials === undefined) return undefined
  const checker = checkerFor(credentials.authority, wallOf(parts))
  const authorityKey = await loadAuthorityKey(files, checker)
  const user = parts.user && new GridUser(parts.user, checker.authority.fingerprint)
  const member = user && loadMember(checker, user)
  const rosterFile = await RosterFile.open(files.rosterPath, rosterOptions(checker, parts))
  const vo = new Vo({ ...parts, ...(user && { user }) }, { credentials, checker, authorityKey, member, rosterFile })
  // This is the last step of `createVo`, which may have been interrupted.
  if (authorityKey && !vo.roster.view.founding && vo.certificates.node.isSelfSigned)
    await foundRoster(vo, parts, { authorityKey, terms: { isInvitingRestricted: true } })
  await vo.certificates.renew().catch((error: unknown) => {
    // A full disk must not prevent the start. The periodic renewal tries again, and logs the failure.
    if (vo.expiresAtMs < wallOf(parts)) throw error
  })
  return vo
}

/**
 * Joins a grid with a ticket. It is safe to retry with the same keys.
 *
 * Local checks come first: `TICKET_MALFORMED`, `TICKET_EXPIRED`, `ALREADY_JOINED`. The inviter may then reject the
 * ticket, for example with `TICKET_USED` or `TICKET_UNKNOWN`. Nothing is stored unless the reply comes from the
 * authority that the ticket names (`FINGERPRINT_MISMATCH`) and has the start of its roster (`CREDENTIAL_INVALID`).
 */
export async function joinWithTicket(parts: VoDependencies, options: JoinOptions): Promise<Vo> {
  const wallMs = wallOf(parts)
  const ticket = parseTicket(options.ticket)
  if (wallMs >= ticket.expiresAtMs)
    throw new RoostError('TICKET_EXPIRED', `this ticket expired at ${new Date(ticket.expiresAtMs).toISOString()}`)
  const files = new CredentialFiles(parts.data)
  await requireNotJoined(files, parts, ticket)
  const name = checkedUserName(options.userName)
  const login = ticket.isLogin && parts.user && (await PendingLogin.open(parts.user.directory, ticket.fingerprint))
  const applicant = {
    node: parts.nodeKey.id,
    nodeKey: parts.nodeKey,
    nodeName: parts.nodeName,
    user: parts.user,
    userName: name,
  }
  const { contact, reply: answer } = login
    ? {
        contact: { peer: ticketPeer(ticket), addresses: ticket.addresses },
        reply: await options.request(ticket.addresses, await loginRequestFor(ticket, login, parts)),
      }
    : await requestAdmission(ticket, applicant, options.request)
  const reply = joinReplyShape(answer, 'join reply')
  const checker = checkerOfReply(reply.authority, ticket, wallMs)
  const { fingerprint } = checker.authority
  const roster = new Roster(rosterOptions(checker, parts))
  roster.merge(reply.roster.statements)
  const { nodeKey, user } = parts
  const member = reply.isMember ? user : undefined
  if (!roster.view.founding) throw new RoostError('CREDENTIAL_INVALID', "the reply lacks the grid's roster")
  await options.onLabels?.(reply.labels)
  if (login) await login.complete(memberInReply(answer), wallMs)
  if (member) await removeEndedLogin(member, roster.view, { fingerprint, wallMs })
  if (member) await makeMember(member, fingerprint, { name, wallMs })
  await makePrivateDirectory(dirname(files.rosterPath))
  await new RosterFile(files.rosterPath, roster).save()
  await files.store({
    authority: reply.authority,
    node: await selfSign(nodeKey, { role: 'node', name: nodeKey.id, wallMs }),
    authorityPeer: contact.peer,
    authorityAddresses: contact.addresses,
  })
  return requireLoaded(await loadVo(parts), fingerprint)
}

/** Throws `ALREADY_JOINED` if this node is in a grid. A node whose certificate has expired may join any grid again. */
async function requireNotJoined(files: CredentialFiles, parts: VoDependencies, ticket: Ticket): Promise<void> {
  const credentials = await files.load()
  if (credentials === undefined) return
  const checker = checkerFor(credentials.authority, wallOf(parts))
  const node = checker.checkHolder(credentials.node, { role: 'node', id: parts.nodeKey.id })
  if (node.untilMs < wallOf(parts) && !(await loadAuthorityKey(files, checker))) return
  const { name, fingerprint } = checker.authority
  throw fingerprint === ticket.fingerprint
    ? alreadyJoined(`this machine is already a member of this ticket's grid, ${name}`)
    : alreadyJoined(`this machine is a member of grid ${name}, but the ticket is for grid ${ticket.name}`)
}

function checkerOfReply(certificate: Uint8Array, ticket: Ticket, wallMs: number): CertificateChecker {
  const authority = readAuthority(certificate, wallMs)
  if (authority.fingerprint !== ticket.fingerprint)
    throw new RoostError('FINGERPRINT_MISMATCH', 'the reply did not come from the authority that the ticket names', {
      data: { ticket: ticket.fingerprint, answered: authority.fingerprint },
    })
  return new CertificateChecker(authority)
}

function checkerFor(authority: Uint8Array, wallMs: number): CertificateChecker {
  return new CertificateChecker(readAuthority(authority, wallMs))
}

function rosterOptions({ authority }: CertificateChecker, { nodeKey }: VoDependencies): RosterOptions {
  return { authority: authority.id, fingerprint: authority.fingerprint, crypto: withSshKeys(createCrypto(nodeKey)) }
}

async function loadAuthorityKey(files: CredentialFiles, checker: CertificateChecker): Promise<Key | undefined> {
  const key = await files.authorityKey()
  // Ignore a key left by an unfinished grid creation, from before this node joined another grid.
  return key?.id === checker.authority.id ? key : undefined
}

/** Returns undefined for an invalid member certificate, so that the daemon still starts, without a member. */
function loadMember(checker: CertificateChecker, user: User): Certified | undefined {
  const certificate = loadMemberCertificate(user, checker.authority.fingerprint)
  try {
    return certificate && checker.checkHolder(certificate, { role: 'member', id: user.id })
  } catch {
    return undefined
  }
}

async function makeMember(user: User, fingerprint: string, of: { name: string; wallMs: number }): Promise<void> {
  await storeMemberCertificate(user, fingerprint, await selfSign(user.key, { role: 'member', ...of }))
}

function checkedUserName(asked: string | undefined): string {
  const name = asked ?? systemUserName()
  if (!isMemberName(name)) throw new RoostError('USAGE', `invalid member name ${JSON.stringify(name)}`)
  return name
}

function alreadyJoined(message: string): RoostError {
  return new RoostError('ALREADY_JOINED', message)
}

function requireLoaded(vo: Vo | undefined, fingerprint: string): Vo {
  if (vo?.fingerprint !== fingerprint)
    throw new RoostError('INTERNAL', 'the credentials that were just saved are missing')
  return vo
}

function wallOf(parts: VoDependencies): number {
  return (parts.wallMs ?? Date.now)()
}
