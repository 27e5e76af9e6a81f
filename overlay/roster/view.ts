import type { PeerId } from '../env/index.ts'
import { isOwnersToGive, type OwnerRebuild } from '../replica/index.ts'
import { resolveAdmins, type Appointment } from './admins.ts'
import { isLogout, isSession, resolveSessions, type KeyHolder, type Logout } from './sessions.ts'
import { bindingAdmissions, type NodeAdmission } from './consent.ts'
import { deputyLogsOf } from './deputies.ts'
import { inLogOrder, type Logs } from './logs.ts'
import { logOf, type Act, type ActOf, type RosterEntry } from './statement.ts'
import { isForNetworkBoot } from './network-boot.ts'
import { resolveHandovers, type Handover } from './handovers.ts'
import { applyNodeLogs } from './node-log.ts'
import { accessEntryOf, EVERYONE, type AccessList, type NamedQueue } from '../vo/index.ts'

export type MemberRole = 'admin' | 'member' | 'node'

export interface RosterMember {
  readonly id: PeerId
  readonly name: string
  readonly invitedBy: Set<PeerId>
}

export interface RosterNode {
  readonly id: PeerId
  readonly name: string | undefined
  /** The members that the node joined as. Includes undefined if it joined without one. */
  readonly owners: Set<PeerId | undefined>
  isClient?: boolean
  isLeaving?: boolean
  hasLeft?: boolean
  /** Set if any of its tickets was for network boot. Anyone may have its key, so no later admission undoes that. */
  isNetworkBooted?: true
  readonly invitedBy: Set<PeerId>
}

export interface RosterTicket extends ActOf<'ticket'> {
  /** The id of the statement. */
  readonly id: string
  readonly issuer: PeerId
  readonly admitted: ActOf<'admit'>[]
  isCancelled: boolean
}

/**
 * What the roster says about a key. `void` means that its only admissions are invalid, for example because its inviter
 * had been revoked or it has left. Unlike a revoked key, it may join again.
 */
export type KeyStanding = 'active' | 'revoked' | 'void' | 'unknown'

type Stated<Type extends Act['type']> = ActOf<Type> & { readonly id: string }
type Setting = Stated<
  'handover' | 'rename' | 'role' | 'group' | 'inviter' | 'policy' | 'quota' | 'ledger' | 'retire' | 'cordon' | 'queue'
>

/** The membership that follows from a set of statements. It does not depend on any clock. */
export class RosterView {
  readonly founding: ActOf<'found'> | undefined
  /** All valid appointments, most senior first. */
  readonly appointments: readonly Appointment[] = []
  /** The keys that signed conflicting statements of a kind that a key may sign only once. */
  readonly forked: readonly PeerId[] = []
  readonly members = new Map<PeerId, RosterMember>()
  readonly nodes = new Map<PeerId, RosterNode>()
  readonly revocations = new Map<PeerId, Stated<'revoke'> & { readonly log: string }>()
  /** The statements whose signer was entitled to sign, including those of unknown kinds. */
  readonly valid = new Set<RosterEntry>()
  /** The members who may no longer use the grid, each with the Unix time until which their running jobs may continue. */
  readonly removed = new Map<PeerId, number>()
  /** The machines that their owner has reported as stolen, each with the id of that statement. */
  readonly loggedOutNodes = new Map<PeerId, string>()
  /** The members whose volumes and jobs belong to someone else now. They are also in `removed`. */
  readonly handovers: ReadonlyMap<PeerId, Handover> = new Map()
  /** The orders to rebuild replica groups, including those that later ones have replaced. */
  readonly rebuilds: ActOf<'rebuild'>[] = []
  /** The orders to rebuild volumes that members have signed. Only a volume's replicas know whether they own it. */
  readonly ownerRebuilds: OwnerRebuild[] = []
  readonly isDissolved: boolean = false
  readonly #authority: PeerId
  readonly #keyHolders = new Map<PeerId, ReadonlyMap<string, KeyHolder>>()
  readonly #admissions = new Map<PeerId, NodeAdmission[]>()
  readonly #loggedOutAtMs = new Map<KeyHolder, number>()
  readonly #memberOfLogin = new Map<PeerId, PeerId>()
  readonly #tickets = new Map<string, RosterTicket>()
  readonly #settings = new Map<string, readonly Setting[]>()
  readonly #mentioned = { node: new Set<PeerId>(), member: new Set<PeerId>() }
  readonly #admins = new Set<PeerId | undefined>()
  readonly #endedLogs = new Set<string>()

  constructor(logs: Logs, authority: PeerId) {
    this.#authority = authority
    const foundings = logs.read(authority).filter(({ act }) => act?.type === 'found')
    // The first one to arrive is this node's trust anchor, so a stolen authority key cannot found the grid again.
    const [anchor] = foundings
    if (anchor?.act?.type !== 'found') return
    const founding = (this.founding = anchor.act)
    const { appointments, entries, forked } = resolveAdmins(logs, founding)
    this.appointments = appointments
    this.forked = foundings.length > 1 ? [authority, ...forked] : forked
    this.isDissolved = entries.some(({ act }) => act?.type === 'dissolve')
    for (const { member } of this.admins) this.#admins.add(member)
    for (const { id, key, isActive } of appointments) if (!isActive) this.#endedLogs.add(logOf(key, id))
    this.valid.add(anchor)
    this.#addMember(founding.member, founding.name, [])
    this.#addNode(founding, founding.member, [])
    this.#applyAdminActs(entries)
    this.handovers = resolveHandovers(
      [...this.#settings.values()].flatMap(([act]) => (act?.type === 'handover' ? act : [])),
    )
    const logouts = entries.filter(isLogout)
    this.#applyMember(logs, authority, logouts)
    // The iteration also visits the members that it adds.
    for (const member of this.members.keys()) if (member !== authority) this.#applyMember(logs, member, logouts)
    this.#applyAdmissions()
    this.#applyLogouts()
    this.#applyRenames()
    this.#applyCancellations()
    for (const member of this.handovers.keys()) this.removed.set(member, 0)
    this.#findRemoved(logs)
    applyNodeLogs(logs, this.nodes.values(), this.valid)
  }

  /** The active appointments of people, without recovery keys. */
  get admins(): Appointment[] {
    return this.appointments.filter(({ isActive, isBackup, member }) => isActive && !isBackup && member !== undefined)
  }

  get hasBackup(): boolean {
    return this.appointments.some(({ isActive, isBackup }) => isActive && isBackup)
  }

  /** Whether the authority's key, and the certificates that it once issued, can still admit anyone. */
  get trustsAuthority(): boolean {
    return !this.revocations.has(this.#authority)
  }

  get tickets(): RosterTicket[] {
    return [...this.#tickets.values()]
  }

  get policy(): ActOf<'policy'> | undefined {
    return this.setting({ type: 'policy' }).find((act) => act.type === 'policy')
  }

  /** Those who may invite besides the admins. */
  get inviters(): AccessList {
    const isOpenAtFirst = !this.founding?.isInvitingRestricted && this.setting({ type: 'inviter' }).length === 0
    const granted = [...this.#settings.values()].flatMap(([act]) =>
      act?.type === 'inviter' && act.isIn ? accessEntryOf(act) : [],
    )
    return isOpenAtFirst ? [EVERYONE, ...granted] : granted
  }

  get quotas(): ActOf<'quota'>[] {
    return [...this.#settings.values()].flatMap(([act]) =>
      act?.type === 'quota' && Object.keys(act.limits).length > 0 ? [act] : [],
    )
  }

  /** The named queues, by name. */
  get queues(): NamedQueue[] {
    return [...this.#settings.values()]
      .flatMap(([act]) => (act?.type === 'queue' && act.settings ? { name: act.queue, ...act.settings } : []))
      .toSorted((one, other) => (one.name < other.name ? -1 : 1))
  }

  get ledger(): ActOf<'ledger'> | undefined {
    return this.setting({ type: 'ledger' }).find((act) => act.type === 'ledger')
  }

  /** The nodes that are being retired, or have been, by an admin or by leaving. */
  get retiring(): Set<PeerId> {
    return new Set([
      ...[...this.nodes.values()].flatMap(({ id, isClient, isLeaving, hasLeft }) =>
        !isClient && (isLeaving || hasLeft) ? id : [],
      ),
      ...[...this.#settings.values()].flatMap(([act]) => (act?.type === 'retire' && act.isRetiring ? act.machine : [])),
    ])
  }

  /** The nodes on which an admin has stopped placements, with a description that includes the admin's reason. */
  get cordons(): Map<PeerId, string> {
    const acts = [...this.#settings.values()].flatMap(([act]) => (act?.type === 'cordon' && act.reason ? act : []))
    return new Map(acts.map(({ machine, reason }) => [machine, `cordoned by an admin: ${reason}`]))
  }

  isNetworkBooted(node: PeerId): boolean {
    return this.nodes.get(node)?.isNetworkBooted === true
  }

  /** Returns whether a node's retirement is complete. */
  isRetired(node: PeerId): boolean {
    if (this.standingOf('node', node) !== 'revoked') return false
    const [act] = this.setting({ type: 'retire', machine: node })
    const { isLeaving = false, hasLeft = false } = this.nodes.get(node) ?? {}
    return isLeaving || hasLeft || (act?.type === 'retire' && act.isRetiring)
  }

  /** Returns whether a node has left or was retired, so that the grid no longer waits for it. */
  isGone(node: PeerId): boolean {
    return this.nodes.get(node)?.hasLeft === true || this.isRetired(node)
  }

  /** The groups that have active members. */
  get groups(): Map<string, PeerId[]> {
    const pairs = [...this.#settings.values()].flatMap(([act]) =>
      act?.type === 'group' && act.isIn && !this.revocations.has(act.member) ? [act] : [],
    )
    const byGroup = Map.groupBy(pairs, ({ group }) => group)
    return new Map([...byGroup].map(([group, acts]) => [group, acts.map(({ member }) => member)]))
  }

  ticket(issuer: PeerId, hash: string): RosterTicket | undefined {
    return this.#tickets.get(`${issuer} ${hash}`)
  }

  /** Returns the member for whom a login's key signs. Any other key stands for itself. */
  memberOf(key: PeerId): PeerId {
    return this.members.has(key) ? key : (this.#memberOfLogin.get(key) ?? key)
  }

  /** Returns a member's sessions and credentials, including those that have ended, most senior first. */
  keyHoldersOf(member: PeerId): KeyHolder[] {
    return [...(this.#keyHolders.get(member)?.values() ?? [])]
  }

  sessionOf(member: PeerId, key: PeerId): KeyHolder | undefined {
    const holder = this.#keyHolders.get(member)?.get(key)
    return holder && isSession(holder) ? holder : undefined
  }

  /** Returns the Unix time at which a session ends. The earliest logout counts, because a thief can postdate one. */
  endMsOf(session: KeyHolder): number {
    return Math.min(session.expiresAtMs, this.#loggedOutAtMs.get(session) ?? session.logout?.statement.atMs ?? Infinity)
  }

  /** Returns every registration of a credential's key. */
  credentialsWith(key: string): KeyHolder[] {
    return [...this.members.keys()].flatMap((member) =>
      this.keyHoldersOf(member).filter(({ act }) => act?.type === 'credential' && act.key === key),
    )
  }

  /** Returns whether a member is a node's only owner, or one that the node itself has agreed to. */
  isOwnMachine(member: PeerId, node: PeerId): boolean {
    const owners = this.nodes.get(node)?.owners
    if (owners?.size === 1) return owners.has(member)
    return this.keyHoldersOf(member).some(({ act }) => act?.type === 'login' && act.node === node && act.nodeProof)
  }

  /** Returns the sessions that made a node its owner's, even ended ones: the logins there, or else the first key. */
  sessionsAt(owner: PeerId, node: PeerId): KeyHolder[] {
    const holders = this.keyHoldersOf(owner)
    const logins = holders.filter(({ act }) => act?.type === 'login' && act.node === node && act.nodeProof)
    return logins.length > 0 ? logins : holders.slice(0, 1)
  }

  /** Returns every key that has held a member's admin rights. */
  adminKeysOf(member: PeerId): PeerId[] {
    return this.appointments.filter((one) => one.member === member).map(({ key }) => key)
  }

  roleOf(member: PeerId): MemberRole {
    return this.#admins.has(member) ? 'admin' : (this.#roleAct(member)?.role ?? 'member')
  }

  standingOf(kind: 'node' | 'member', key: PeerId): KeyStanding {
    if (this.isDissolved || this.revocations.has(key)) return 'revoked'
    if (kind === 'node' && this.loggedOutNodes.has(key)) return 'revoked'
    if (kind === 'member' && this.members.has(key)) return 'active'
    const node = kind === 'node' ? this.nodes.get(key) : undefined
    if (!node) return this.#mentioned[kind].has(key) ? 'void' : 'unknown'
    if ([...node.owners].every((owner) => owner !== undefined && this.revocations.has(owner))) return 'revoked'
    return node.hasLeft ? 'void' : 'active'
  }

  /** Returns whether a member's id or login key can sign tickets. `requireInviter` says for whom it may do so. */
  mayInvite(key: PeerId): boolean {
    const member = this.memberOf(key)
    return this.members.has(member) && !this.removed.has(member)
  }

  /** Returns whether a log has been cut or closed, so that additions to it are invalid. */
  hasEnded(log: string): boolean {
    return this.#endedLogs.has(log)
  }

  /** Returns the current statements about a setting. There are several after concurrent changes, and the first wins. */
  setting(about: SettingName): readonly Setting[] {
    return this.#settings.get(settingKey(about)) ?? []
  }

  #roleAct(member: PeerId): ActOf<'role'> | undefined {
    return this.setting({ type: 'role', member }).find((act) => act.type === 'role')
  }

  #applyAdminActs(entries: readonly RosterEntry[]): void {
    const settings: Setting[] = []
    for (const entry of entries) {
      const { id, act, log } = entry
      this.valid.add(entry)
      if (act?.type === 'appoint') this.#addMember(act.member, act.name, [])
      if (act?.type === 'rebuild') this.rebuilds.push(act)
      if (act && 'replaces' in act) settings.push({ ...act, id })
      if (act?.type !== 'revoke') continue
      for (const key of act.keys) {
        if ((this.revocations.get(key)?.log ?? log) === log) this.revocations.set(key, { ...act, id, log })
        this.removed.set(key, Math.min(this.removed.get(key) ?? Infinity, act.drainUntilMs ?? 0))
      }
    }
    for (const [key, acts] of Map.groupBy(settings, settingKey)) {
      const replaced = new Set(acts.flatMap(({ replaces }) => replaces))
      this.#settings.set(
        key,
        acts.filter(({ id }) => !replaced.has(id)),
      )
    }
  }

  /** Applies the logs of all of a member's keys. */
  #applyMember(logs: Logs, member: PeerId, byAdmins: readonly Logout[]): void {
    const cut = this.#removalOf(member)
    const holders = resolveSessions(logs, member, { byAdmins, adminKeys: this.adminKeysOf(member), keep: cut?.keep })
    this.#keyHolders.set(member, holders)
    for (const holder of holders.values()) {
      const { id, act, logout } = holder
      if (cut || logout) this.#endedLogs.add(id)
      if (act?.type === 'login' && !this.#memberOfLogin.has(id)) this.#memberOfLogin.set(id, member)
      if (act?.type === 'login' && act.nodeProof !== undefined) this.#addNode(act, member, [])
      this.#applyLog(logs, holder)
    }
  }

  /** Cancels the tickets of ended sessions, and removes the machines that their owners report as stolen. */
  #applyLogouts(): void {
    for (const ticket of this.#tickets.values()) {
      const { issuer, requester = issuer, session = issuer } = ticket
      if (this.hasEnded(issuer) || this.sessionOf(requester, session)?.logout) ticket.isCancelled = true
    }
    for (const { id, act, statement } of [...this.valid].filter(isLogout)) {
      const isAdmin = statement.appointment !== undefined
      if (!isAdmin && !this.sessionOf(act.member, statement.signer)?.entries.some((entry) => entry.id === id)) continue
      for (const session of act.ends.flatMap((key) => this.sessionOf(act.member, key) ?? []))
        if (session.logout) this.#loggedOutAtMs.set(session, Math.min(this.endMsOf(session), statement.atMs))
      for (const node of act.nodes)
        if (this.isOwnMachine(act.member, node) && (isAdmin || this.#endsSessionAt(node, act)))
          this.loggedOutNodes.set(node, id)
    }
  }

  /** Returns whether a logout has ended a session that made a node its member's. */
  #endsSessionAt(node: PeerId, { member, ends }: ActOf<'logout'>): boolean {
    return this.sessionsAt(member, node).some(({ id, logout }) => logout && ends.includes(id))
  }

  #applyLog(logs: Logs, holder: KeyHolder): void {
    const { id: signer, entries } = holder
    for (const entry of entries) {
      const { act } = entry
      this.valid.add(entry)
      if (act?.type === 'ticket' && !this.ticket(signer, act.ticket)) {
        const ticket = { ...act, id: entry.id, issuer: signer, admitted: [], isCancelled: false }
        this.#tickets.set(`${signer} ${act.ticket}`, ticket)
        this.#applyDeputyLogs(logs, entry, act.uses, holder)
      }
      if (act?.type === 'admit') this.#admit(act, holder)
      if (act?.type === 'rebuild' && isSession(holder) && isOwnersToGive(act))
        this.ownerRebuilds.push({ ...act, owner: holder.member })
    }
  }

  #removalOf(key: PeerId): { readonly keep: readonly string[] } | undefined {
    const removal = this.revocations.get(key) ?? (this.roleOf(key) === 'node' ? this.#roleAct(key) : undefined)
    if (removal || !this.handovers.has(key)) return removal
    return this.setting({ type: 'handover', member: key }).find((act) => act.type === 'handover')
  }

  /** Applies the admissions that every removal of a log's keys has kept, up to the ticket's uses for each deputy. */
  #applyDeputyLogs(logs: Logs, opener: RosterEntry, uses: number, issuer: KeyHolder): void {
    for (const { log, issuers, holders } of deputyLogsOf(opener)) {
      const cuts = [
        issuer.logout?.act,
        ...[issuer.member, ...issuers].map((key) => this.#removalOf(key)),
        ...holders.map((key) => this.revocations.get(key)),
      ]
      const kept = cuts.flatMap((cut) => (cut ? [new Set(logs.read(log, cut.keep))] : []))
      if (kept.length > 0) this.#endedLogs.add(log)
      const entries = logs.read(log).filter((entry) => kept.every((some) => some.has(entry)))
      for (const entry of inLogOrder(entries).slice(0, uses)) {
        this.valid.add(entry)
        issuer.byDeputies.push(entry)
        if (entry.act?.type === 'admit') this.#admit(entry.act, issuer)
      }
    }
  }

  #admit(act: ActOf<'admit'>, { id: signer, member }: KeyHolder): void {
    const ticket = act.ticket === undefined ? undefined : this.ticket(signer, act.ticket)
    // A node whose reply was lost may have been admitted again by a deputy.
    const isRepeat =
      this.#admissions.has(act.node) &&
      ticket?.admitted.some(({ node, user }) => node === act.node && user?.id === act.user?.id)
    if (!isRepeat) ticket?.admitted.push(act)
    const inviters = signer === this.#authority ? [] : [ticket?.requester ?? member, member]
    if (act.user) this.#addMember(act.user.id, act.user.name, inviters)
    if (!act.isGuest) this.#addNode(act, act.user?.id, inviters, ticket)
  }

  #applyRenames(): void {
    for (const [act] of this.#settings.values()) {
      const member = act?.type === 'rename' && this.members.get(act.member)
      if (member) this.members.set(member.id, { ...member, name: act.name })
    }
  }

  #applyCancellations(): void {
    const byHash = Map.groupBy(this.#tickets.values(), ({ ticket }) => ticket)
    for (const { act, statement } of this.valid) {
      if (act?.type !== 'cancel') continue
      for (const ticket of byHash.get(act.ticket) ?? [])
        if (
          statement.appointment !== undefined ||
          [this.memberOf(ticket.issuer), ticket.requester].includes(this.memberOf(statement.signer))
        )
          ticket.isCancelled = true
    }
  }

  #findRemoved(logs: Logs): void {
    for (const { act } of logs.all) {
      if (act?.type === 'role' && this.roleOf(act.member) === 'node') this.removed.set(act.member, 0)
      if (act?.type !== 'admit') continue
      if (!act.isGuest) this.#mentioned.node.add(act.node)
      if (!act.user) continue
      this.#mentioned.member.add(act.user.id)
      if (!this.members.has(act.user.id)) this.removed.set(act.user.id, 0)
    }
    if (this.isDissolved) for (const member of this.members.keys()) this.removed.set(member, 0)
    for (const ticket of this.#tickets.values())
      if ([ticket.issuer, ticket.requester, ticket.node].some((key) => key !== undefined && this.removed.has(key)))
        ticket.isCancelled = true
  }

  #addMember(id: PeerId, name: string, inviters: readonly PeerId[]): void {
    const member = this.members.get(id) ?? { id, name, invitedBy: new Set() }
    for (const inviter of inviters) if (inviter !== id) member.invitedBy.add(inviter)
    this.members.set(id, member)
  }

  #addNode(
    act: NodeAdmission['act'],
    owner: PeerId | undefined,
    inviters: readonly PeerId[],
    ticket?: RosterTicket,
  ): void {
    const admissions = this.#admissions.get(act.node) ?? []
    admissions.push({ act, owner, inviters, ticket })
    this.#admissions.set(act.node, admissions)
  }

  #applyAdmissions(): void {
    for (const [id, admissions] of this.#admissions)
      for (const { act, owner, inviters, ticket } of bindingAdmissions(admissions)) {
        const node = this.nodes.get(id) ?? { id, name: act.nodeName, owners: new Set(), invitedBy: new Set() }
        node.owners.add(owner)
        if (ticket?.role === 'node' && isForNetworkBoot(ticket.labels)) node.isNetworkBooted = true
        for (const inviter of inviters) node.invitedBy.add(inviter)
        this.nodes.set(id, node)
      }
  }
}

export interface SettingName {
  readonly type: Setting['type']
  readonly member?: PeerId
  readonly group?: string
  readonly machine?: PeerId
  readonly queue?: string
}

function settingKey({ type, member, group, machine, queue }: SettingName): string {
  return [type, member, group, machine, queue].join(' ')
}
