import type { Caller, Member } from '../../../overlay/contract/index.ts'
import {
  isOwner,
  isProvenCredential,
  isSession,
  logoutOf,
  RoostError,
  rosterStatementShape,
  sessionState,
  ticketState,
  TICKET_MS_MAX,
} from '../../../overlay/index.ts'
import type { ActOf, Discovery, KeyHolder, PeerId, RosterTicket } from '../../../overlay/index.ts'
import { memberIdOf, withSshKeys } from '../../keys/index.ts'
import type { Network } from '../../net/index.ts'
import type {
  CredentialRequest,
  LoginRequest,
  LogoutReport,
  LogoutRequest,
  SessionsReport,
  SessionSurface,
  SharingReport,
  StatementDraft,
} from '../../api/index.ts'
import type { Vo } from '../../vo/index.ts'
import { Account, kindOf } from './account.ts'
import type { Enrolment } from './enrolment.ts'

/** The most active sessions, SSH keys and login tickets that a member may have when adding a credential. */
const ACTIVE_COUNT_MAX = 256

export interface SessionDependencies {
  readonly vo: Vo
  readonly network: Pick<Network, 'self' | 'addresses' | 'connected' | 'runtime'>
  readonly discovery: Pick<Discovery, 'get'>
  readonly enrolment: Enrolment
  readonly guests: Pick<SessionSurface, 'share'>
}

/** Implements the session routes. It signs as the daemon's user only for that user; guests sign for themselves. */
export class DaemonSessions implements SessionSurface {
  readonly #parts: SessionDependencies

  constructor(parts: SessionDependencies) {
    this.#parts = parts
  }

  list(caller: Caller, name?: string): SessionsReport {
    const member = this.#memberFor(caller, name)
    const account = this.#accountOf(member, caller)
    const reports = account.holders.map((holder) => account.report(holder))
    return {
      member: { id: member.id, name: member.name },
      sessions: reports.filter(({ kind }) => kind === 'session'),
      credentials: reports.filter(({ kind }) => kind !== 'session'),
      witness: this.#witness(),
    }
  }

  async addCredential(
    caller: Caller,
    { signed, ticket, ...fields }: CredentialRequest,
  ): Promise<{ draft?: StatementDraft }> {
    const { vo, network } = this.#parts
    const { crypto, wallMs } = network.runtime
    const { view } = vo.roster
    const member = this.#memberFor(caller)
    const account = this.#accountOf(member, caller)
    const act = { type: 'credential', member: member.id, ...fields, ...(ticket && { ticket }) } as const
    if (!isProvenCredential(act, { fingerprint: vo.fingerprint, crypto: withSshKeys(crypto) }))
      throw new RoostError('SIGNATURE_INVALID', 'the request does not prove possession of the key')
    if (ticket && ticket.expiresAtMs > wallMs + TICKET_MS_MAX)
      throw new RoostError('USAGE', "a ticket's lifetime must be at most 30 days")
    const holder = view
      .credentialsWith(act.key)
      .find((one) => sessionState(one, wallMs) === 'active' && !view.removed.has(one.member))
    if (holder)
      throw new RoostError('CONFLICT', `this key is already registered for ${view.members.get(holder.member)?.name}`, {
        hint: 'list your keys with `roost vo ssh-key`',
      })
    if (account.holders.filter((one) => account.isActive(one)).length >= ACTIVE_COUNT_MAX)
      throw new RoostError(
        'BUSY',
        `the limit of ${ACTIVE_COUNT_MAX} sessions, SSH keys and login tickets has been reached`,
        { hint: 'end some with `roost vo logout NAME`' },
      )
    return this.#append(caller, act, signed)
  }

  logIn(request: LoginRequest): Promise<Member> {
    return this.#parts.enrolment.forOwner(request)
  }

  async logOut(caller: Caller, request: LogoutRequest): Promise<LogoutReport> {
    const { vo, network, enrolment } = this.#parts
    const { targets, kind, isStolen, isForced, signed } = request
    if (targets.length === 0 && (isStolen || request.member !== undefined))
      throw new RoostError('USAGE', 'name the session to end', { hint: 'list them with `roost vo sessions`' })
    const self = this.#memberFor(caller)
    const member = this.#memberFor(caller, request.member)
    const account = this.#accountOf(member, caller)
    const named = new Set((targets.length > 0 ? targets : [keyOf(self)]).map((text) => account.find(text, kind)))
    const isOwnEnd = [...named].some(({ id }) => id === keyOf(self))
    if (isStolen && isOwnEnd)
      throw new RoostError('USAGE', 'that is the session that you are using', {
        hint: 'report it as stolen from another machine',
      })
    const ending = isStolen ? account.exposedBy([...named]) : [...named]
    const nodes = isStolen ? account.machinesOf([...named]).filter((node) => node !== network.self) : []
    const isLast = !account.holders.some(
      (one) =>
        account.isActive(one) && kindOf(one) !== 'ticket' && one.expiresAtMs === Infinity && !ending.includes(one),
    )
    if (isLast && !isForced && ending.some((one) => account.isActive(one) && one.expiresAtMs === Infinity))
      throw new RoostError(
        'CONFLICT',
        `${member.name} could never log in again: no other permanent session or SSH key would remain`,
        {
          hint: 'first run `roost vo ssh-key add`, or log in elsewhere with `roost invite --self`; `roost vo logout --force` logs out anyway, and you lose access as this member',
        },
      )
    const act = logoutOf(member.id, ending, nodes)
    const asAdmin = isOwner(caller) && (vo.admin.canSign || member.id !== self.id)
    if (!asAdmin && member.id !== self.id)
      throw new RoostError('DENIED', "only an admin can end another member's session, and only at their own daemon")
    const guarded = asAdmin
      ? undefined
      : ending.find(
          ({ id, logout }) => !logout && id !== keyOf(self) && vo.roster.view.adminKeysOf(member.id).includes(id),
        )
    if (guarded)
      throw new RoostError(
        'DENIED',
        `session ${account.report(guarded).name} was given admin rights, so only an admin can end it`,
        {
          hint: 'use a session that has them, run `roost vo recover FILE` first, or ask another admin to add --member',
        },
      )
    const appointments = account
      .appointmentsOf(ending)
      .filter(({ isBackup }) => isStolen || !isBackup)
      .map(({ id }) => id)
    const own = asAdmin ? vo.admin.ownAppointments : []
    const report = {
      ended: ending
        .filter((one) => named.has(one) || account.isActive(one))
        .map((one) => ({ ...account.report(one), state: 'ended' as const })),
      nodes: nodes.map((id) => ({ id, name: this.#nodeName(id) })),
      warnings: [
        ...(!asAdmin && appointments.length > 0 ? [ADMIN_KEY_WARNING] : []),
        ...(isStolen ? this.#theftWarnings(account, ending, nodes) : []),
      ],
    }
    const change = asAdmin
      ? await vo.admin
          .logOut(act, isOwnEnd ? [...appointments, ...own] : appointments.filter((id) => !own.includes(id)))
          .then(() => ({}))
      : await this.#append(caller, act, signed)
    if (isOwnEnd && isOwner(caller)) await enrolment.forgetOwner()
    if (network.connected().length === 0 && vo.roster.view.nodes.size > 1 + nodes.length)
      report.warnings.push('no other node is reachable; keep this daemon running until it reaches one')
    return { ...report, ...change }
  }

  async grantAdmin(caller: Caller, text: string): Promise<Member> {
    const member = this.#memberFor(caller)
    const account = this.#accountOf(member, caller)
    const { id, name, state, expiresAtMs } = account.report(account.find(text, 'session'))
    if (state !== 'active' || expiresAtMs !== undefined)
      throw new RoostError('CONFLICT', `session ${name} has ended or will expire, which admin rights do not`, {
        hint: 'log in there without --expires',
      })
    // After a rotation, the session's machine has an admin key, but the session's own key is not one.
    if (!this.#parts.vo.trust.isAdminKey?.(member.id, id)) await this.#parts.vo.admin.appointSession(member, id)
    return { id, name }
  }

  share(isShared?: boolean): Promise<SharingReport> {
    return this.#parts.guests.share(isShared)
  }

  #memberFor({ member }: Caller, name?: string): Member {
    const { members, trust, user } = this.#parts.vo
    if (name !== undefined) return members.resolve(name)
    if (member) return member
    if (user) trust.requireSession?.(memberIdOf(user), user.id)
    throw new RoostError('NOT_MEMBER', 'you are not logged in', { hint: 'run `roost vo login`' })
  }

  #accountOf({ id, name }: Member, { member }: Caller): Account {
    const { vo, network } = this.#parts
    const { view } = vo.roster
    if (!view.members.has(id))
      throw new RoostError('CONFLICT', `${name} is not in the grid's roster`, { hint: 'see `roost doctor`' })
    return new Account(id, {
      view,
      current: member && keyOf(member),
      nodeName: (node) => this.#nodeName(node),
      wallMs: network.runtime.wallMs,
    })
  }

  /** Prefers the name under which a node joined, because a thief can rename it. */
  #nodeName(node: PeerId): string {
    const { vo, discovery } = this.#parts
    return vo.roster.view.nodes.get(node)?.name ?? discovery.get(node)?.name ?? node
  }

  /** Returns this node or, if it has no address, a neighbour. */
  #witness(): SessionsReport['witness'] {
    const { network, discovery } = this.#parts
    const neighbours = network
      .connected()
      .map((peer) => ({ peer, addresses: [...(discovery.get(peer)?.addresses ?? [])] }))
    return [{ peer: network.self, addresses: [...network.addresses()] }, ...neighbours].find(
      ({ addresses }) => addresses.length > 0,
    )
  }

  #theftWarnings(account: Account, ending: readonly KeyHolder[], removed: readonly PeerId[]): string[] {
    const { view } = this.#parts.vo.roster
    const issuers = ending.filter(isSession).map(({ id }) => id)
    const isTheirs = ({ issuer, session = issuer }: RosterTicket): boolean =>
      issuers.includes(issuer) || issuers.includes(session)
    const invited = view.tickets.filter(isTheirs).flatMap(({ admitted }) => admitted)
    const { wallMs } = this.#parts.network.runtime
    const open = view.tickets.filter(
      (one) => one.requester === ending[0]?.member && !isTheirs(one) && ticketState(one, wallMs) === 'open',
    )
    const machines = account.machinesOf(ending).filter((node) => !removed.includes(node))
    const cases: [string[], string][] = [
      [
        open.map(({ node }) => this.#nodeName(node)),
        "check `roost vo tickets`: tickets in the member's name are still open at",
      ],
      [invited.map(({ user, node }) => user?.name ?? this.#nodeName(node)), 'invited from there, and not removed:'],
      [
        machines.map((node) => this.#nodeName(node)),
        'logged out but still in the grid; log in again there, or report as stolen too:',
      ],
      [
        removed.filter((node) => node === view.founding?.node).map((node) => this.#nodeName(node)),
        "the first machine also holds the grid's keys; an admin should run `roost vo revoke` on",
      ],
    ]
    return cases.filter(([names]) => names.length > 0).map(([names, text]) => `${text} ${names.join(', ')}`)
  }

  /** Appends to the log of the caller's key. A guest first gets a draft, and comes back with its signature. */
  async #append(
    caller: Caller,
    act: ActOf<'credential' | 'logout'>,
    signed: LogoutRequest['signed'],
  ): Promise<{ draft?: StatementDraft }> {
    const { vo, network } = this.#parts
    const { roster, rosterFile, user } = vo
    const { wallMs } = network.runtime
    if (isOwner(caller) && user) roster.append(act, user, wallMs)
    else {
      const unsigned = roster.sign(
        act,
        { id: keyOf(this.#memberFor(caller)), crypto: { sign: () => new Uint8Array() } },
        wallMs,
      )
      const { after, atMs, body } = unsigned
      if (!signed) return { draft: { authority: roster.authority, after: [...after], atMs, body } }
      const signature = Uint8Array.from(Buffer.from(signed.signature, 'base64url'))
      if (roster.merge([rosterStatementShape({ ...unsigned, ...signed, signature }, 'signed')]).added.length === 0)
        throw new RoostError('CONFLICT', 'the signature does not match the current draft', {
          hint: 'run the command again',
        })
    }
    await rosterFile.save()
    return {}
  }
}

const ADMIN_KEY_WARNING = 'its key still has admin rights; ask an admin to log the session out too, with --member'

function keyOf({ id, login = id }: Member): PeerId {
  return login
}
