import { dirname } from 'node:path'
import {
  RoostError,
  isMemberName,
  isVoName,
  Roster,
  rosterJoinReplyShape,
  parseTicket,
  ticketPeer,
} from '../../overlay/index.ts'
import type { RosterJoinReply, RosterOptions, Plain, Ticket } from '../../overlay/index.ts'
import { makePrivateDirectory } from '../data/index.ts'
import { createCrypto, loadMemberCertificate, storeMemberCertificate, withSshKeys } from '../keys/index.ts'
import type { User } from '../keys/index.ts'
import { Authority, createAuthority, selfSign } from './authority.ts'
import { CertificateChecker, readAuthority } from './check.ts'
import type { Certified } from './check.ts'
import { CredentialFiles } from './credential-files.ts'
import { friendlyVoName, systemUserName } from './names.ts'
import { foundRoster } from './founding.ts'
import { GridUser, removeEndedLogin } from './grid-user.ts'
import { loginRequestFor, memberInReply, PendingLogin, requestAdmission } from './joining/index.ts'
import { RosterFile } from './roster-file.ts'
import { Vo, signerOf } from './vo.ts'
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
  const { publicKey, id } = parts.nodeKey
  const { fingerprint, certificate } = authority.certificate
  if (parts.user !== undefined) await makeMember(authority, parts.user, { name: userName, wallMs })
  await files.store({
    authority: certificate,
    node: await authority.issue({ role: 'node', publicKey }, { wallMs }),
    authorityPeer: id,
    authorityAddresses: [],
  })
  return requireLoaded(await loadVo(parts, { isNew: true }), fingerprint)
}

/**
 * Loads this node's grid, or returns undefined if it has not joined one. Expired certificates are replaced if the
 * roster lists their keys. Throws `CREDENTIAL_INVALID` if the files are corrupt or belong to another node key, and disk
 * and key file errors.
 */
export async function loadVo(
  parts: VoDependencies,
  { isNew = false }: { readonly isNew?: boolean } = {},
): Promise<Vo | undefined> {
  const files = new CredentialFiles(parts.data)
  let credentials = await files.load()
  if (credentials === undefined) return undefined
  const wallMs = wallOf(parts)
  const checker = checkerFor(credentials.authority, wallMs)
  const authority = await loadAuthority(files, checker)
  const role = 'node'
  const node = checker.checkHolder(credentials.node, { role, id: parts.nodeKey.id })
  if (authority !== undefined && node.untilMs < wallMs) {
    const renewed = await authority.issue({ role, publicKey: parts.nodeKey.publicKey }, { wallMs })
    await files.storeNode(renewed)
    credentials = { ...credentials, node: renewed }
  }
  const user = parts.user && new GridUser(parts.user, checker.authority.fingerprint)
  const member = user && (await loadMember(checker, user.member ? undefined : authority, user, wallMs))
  const rosterFile = await RosterFile.open(files.rosterPath, rosterOptions(checker, parts))
  if (authority && !rosterFile.roster.view.founding) {
    const name = member?.name ?? systemUserName()
    await foundRoster(rosterFile.roster, {
      data: parts.data,
      authority,
      founder: signerOf(parts),
      name,
      node: node.id,
      nodeName: parts.nodeName,
      isNew,
      wallMs,
    })
    await rosterFile.save()
  }
  const vo = new Vo({ ...parts, ...(user && { user }) }, { credentials, checker, authority, member, rosterFile })
  if (!authority || user?.member) await vo.certificates.renewFromRoster()
  return vo
}

/**
 * Joins a grid with a ticket. It is safe to retry with the same keys.
 *
 * Local checks come first: `TICKET_MALFORMED`, `TICKET_EXPIRED`, `ALREADY_JOINED`. The inviter may then reject the
 * ticket, for example with `TICKET_USED` or `TICKET_UNKNOWN`. Nothing is stored unless the reply comes from the
 * authority that the ticket names (`FINGERPRINT_MISMATCH`) and certifies our own keys (`CREDENTIAL_INVALID`).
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
  const reply = rosterJoinReplyShape(answer, 'join reply')
  const checker = checkReply(reply, ticket, parts)
  const { fingerprint } = checker.authority
  const roster = new Roster(rosterOptions(checker, parts))
  roster.merge(reply.roster?.statements ?? [])
  const { nodeKey, user } = parts
  const member = reply.isMember === false ? undefined : user
  if (!roster.view.founding && (!reply.node || (member && !reply.member)))
    throw new RoostError('CREDENTIAL_INVALID', 'the reply has neither certificates nor a roster')
  await options.onLabels?.(reply.labels ?? [])
  if (login) await login.complete(memberInReply(answer), wallMs)
  if (member) await removeEndedLogin(member, roster.view, { fingerprint, wallMs })
  if (member)
    await storeMemberCertificate(
      member,
      fingerprint,
      reply.member ?? (await selfSign(member.key, { role: 'member', name, wallMs })),
    )
  await makePrivateDirectory(dirname(files.rosterPath))
  await new RosterFile(files.rosterPath, roster).save()
  await files.store({
    authority: reply.authority,
    node: reply.node ?? (await selfSign(nodeKey, { role: 'node', name: nodeKey.id, wallMs })),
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
  if (node.untilMs < wallOf(parts) && (await loadAuthority(files, checker)) === undefined) return
  const { name, fingerprint } = checker.authority
  throw fingerprint === ticket.fingerprint
    ? alreadyJoined(`this machine is already a member of this ticket's grid, ${name}`)
    : alreadyJoined(`this machine is a member of grid ${name}, but the ticket is for grid ${ticket.name}`)
}

function checkReply(reply: RosterJoinReply, ticket: Ticket, parts: VoDependencies): CertificateChecker {
  const wallMs = wallOf(parts)
  const authority = readAuthority(reply.authority, wallMs)
  if (authority.fingerprint !== ticket.fingerprint)
    throw new RoostError('FINGERPRINT_MISMATCH', 'the reply did not come from the authority that the ticket names', {
      data: { ticket: ticket.fingerprint, answered: authority.fingerprint },
    })
  const checker = new CertificateChecker(authority)
  if (reply.node) checker.check(reply.node, { role: 'node', id: parts.nodeKey.id, wallMs })
  if (reply.member && parts.user) checker.check(reply.member, { role: 'member', id: parts.user.id, wallMs })
  return checker
}

function checkerFor(authority: Uint8Array, wallMs: number): CertificateChecker {
  return new CertificateChecker(readAuthority(authority, wallMs), { acceptsSelfSigned: true })
}

function rosterOptions({ authority }: CertificateChecker, { nodeKey }: VoDependencies): RosterOptions {
  return { authority: authority.id, fingerprint: authority.fingerprint, crypto: withSshKeys(createCrypto(nodeKey)) }
}

async function loadAuthority(files: CredentialFiles, checker: CertificateChecker): Promise<Authority | undefined> {
  const key = await files.authorityKey()
  if (key === undefined) return undefined
  // Ignore a key left by an unfinished grid creation, from before this node joined another grid.
  return key.id === checker.authority.id ? new Authority(key, checker.authority) : undefined
}

/**
 * Loads the user's membership. On the first machine it is issued on demand, since the daemon's user holds the
 * authority's key anyway.
 */
async function loadMember(
  checker: CertificateChecker,
  authority: Authority | undefined,
  user: User,
  wallMs: number,
): Promise<Certified | undefined> {
  const certificate = loadMemberCertificate(user, checker.authority.fingerprint)
  const member = certificate && asMember(checker, certificate, user)
  if (authority === undefined || (member !== undefined && member.untilMs >= wallMs)) return member
  await makeMember(authority, user, { name: member?.name ?? systemUserName(), wallMs })
  return asMember(checker, loadMemberCertificate(user, checker.authority.fingerprint)!, user)
}

/** Returns undefined for an invalid member certificate, so that the daemon still starts, without a member. */
function asMember(checker: CertificateChecker, certificate: Uint8Array, user: User): Certified | undefined {
  try {
    return checker.checkHolder(certificate, { role: 'member', id: user.id })
  } catch {
    return undefined
  }
}

async function makeMember(authority: Authority, user: User, of: { name: string; wallMs: number }): Promise<void> {
  const { name, wallMs } = of
  const certificate = await authority.issue({ role: 'member', publicKey: user.key.publicKey, name }, { wallMs })
  await storeMemberCertificate(user, authority.certificate.fingerprint, certificate)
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
