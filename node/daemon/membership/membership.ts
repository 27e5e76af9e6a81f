import {
  accessNames,
  granteeOf,
  resolveAccessList,
  RoostError,
  ticketState,
  type Discovery,
  type PeerId,
  type RosterTicket,
  type RosterView,
} from '../../../overlay/index.ts'
import type { Caller, Member, VolumeOwners } from '../../../overlay/contract/index.ts'
import type {
  GroupRequest,
  InvitersRequest,
  MembersReport,
  PermissionsReport,
  RenameRequest,
  RevokeReport,
  RevokeRequest,
  RoleRequest,
  SessionSurface,
  TicketReport,
  VoSurface,
} from '../../api/index.ts'
import type { RosterMigration } from '../../../migrations/roster/index.ts'
import type { Network } from '../../net/index.ts'
import type { PluginHost } from '../../host/index.ts'
import type { DaemonRecovery } from '../../recovery/index.ts'
import type { Vo } from '../../vo/index.ts'
import { permissionsOf } from './permissions.ts'
import type { RosterLink } from './roster-link.ts'
import { requireDataSurvives } from './revocation-guard.ts'
import { keyFromPem } from '../../keys/index.ts'

/** How many neighbours a change waits for, so that it survives the loss of this machine. */
const COPIES_COUNT = 3

export interface MembershipDependencies {
  readonly vo: Vo
  readonly sessions: SessionSurface
  readonly plugins: Pick<PluginHost, 'service'>
  readonly link: Pick<RosterLink, 'copies'>
  readonly network: Pick<Network, 'connected'>
  readonly migration: Pick<RosterMigration, 'foundWith'>
  readonly discovery: Pick<Discovery, 'get' | 'list'>
  readonly recovery: () => Promise<DaemonRecovery>
  /** The name that the daemon's user gets on becoming a member. */
  readonly userName: string
}

/** Implements the `/vo` routes. It translates between names and keys, and leaves decisions to `VoAdmin`. */
export class DaemonMembership implements VoSurface {
  readonly #parts: MembershipDependencies

  constructor(parts: MembershipDependencies) {
    this.#parts = parts
  }

  get sessions(): SessionSurface {
    return this.#parts.sessions
  }

  members(): MembersReport {
    const view = this.#view
    const groups = [...view.groups]
    const stateOf = (kind: 'node' | 'member', id: PeerId) => STATES[view.standingOf(kind, id)]
    return {
      members: this.#people().map(({ id, name }) => ({
        id,
        name,
        role: view.roleOf(id),
        state: stateOf('member', id),
        heir: view.handovers.get(id)?.heir,
        groups: groups
          .filter(([, members]) => members.includes(id))
          .map(([group]) => group)
          .sort(),
        invitedBy: [...(view.members.get(id)?.invitedBy ?? [])],
      })),
      nodes: this.#nodes().map(({ id, name }) => ({
        id,
        name,
        state: stateOf('node', id),
        ...(view.nodes.get(id)?.isClient && { isClient: true }),
        owners: [...(view.nodes.get(id)?.owners ?? [])].filter((owner) => owner !== undefined),
        invitedBy: [...(view.nodes.get(id)?.invitedBy ?? [])],
      })),
      admins: [...new Set(view.admins.flatMap(({ member }) => member ?? []))],
      inviters: [...view.inviters],
      hasBackup: view.hasBackup,
      isDissolved: view.isDissolved,
    }
  }

  member(nameOrId: string): Member {
    const { id, name } = this.#parts.vo.members.resolveCurrent(nameOrId)
    return { id, name }
  }

  async rename({ member, name }: RenameRequest): Promise<Member> {
    const { id } = this.member(member)
    await this.#parts.vo.admin.rename(id, name)
    await this.#spread()
    return { id, name }
  }

  revoke(request: RevokeRequest): Promise<RevokeReport> {
    return this.#revoke(request, { isPreview: false })
  }

  previewRevocation(request: RevokeRequest): Promise<RevokeReport> {
    return this.#revoke(request, { isPreview: true })
  }

  permissions(caller: Caller): PermissionsReport {
    return permissionsOf(this.#parts.vo, caller)
  }

  async #revoke(
    { targets, force, ...options }: RevokeRequest,
    { isPreview }: { isPreview: boolean },
  ): Promise<RevokeReport> {
    const { vo, plugins, recovery } = this.#parts
    const everyone = [...this.#people(), ...this.#nodes()]
    const keys = targets.map((target) => vo.members.resolveWithNodes(target, this.#nodes()).id)
    const before = this.#view
    const preview = (): RosterView => vo.admin.previewRevocation(keys, options)
    const warnings = this.#removalWarnings(keys)
    const owners = plugins.service<VolumeOwners>('roost.volume-owners')
    if (!force) warnings.push(...(await requireDataSurvives({ owners, recovery }, before, preview())))
    if (!isPreview) {
      await vo.admin.revoke(keys, options)
      await this.#spread()
    }
    const view = isPreview ? preview() : this.#view
    const isGone = (kind: 'node' | 'member', id: PeerId): boolean =>
      before.standingOf(kind, id) === 'active' && view.standingOf(kind, id) !== 'active'
    const isTheirs = (key: PeerId | undefined): boolean => key !== undefined && keys.includes(key)
    const isInvited = ({ id }: Member): boolean => {
      const node = view.nodes.get(id)
      if (view.standingOf(node ? 'node' : 'member', id) !== 'active' || node?.owners.has(undefined) === false)
        return false
      const appointers = view.admins.filter(({ member }) => member === id).map(({ appointedBy }) => appointedBy)
      return [...((node ?? view.members.get(id))?.invitedBy ?? []), ...appointers].some(isTheirs)
    }
    return {
      revoked: everyone.filter(({ id }) => isTheirs(id) || isGone('member', id) || isGone('node', id)),
      invited: everyone.filter(isInvited),
      warnings,
    }
  }

  async setRole({ member, role }: RoleRequest): Promise<Member & { warnings: string[] }> {
    const person = this.member(member)
    const isDemotion = role === 'node' || (role === 'member' && this.#view.roleOf(person.id) === 'admin')
    const warnings = isDemotion ? this.#removalWarnings([person.id]) : []
    await this.#parts.vo.admin.setRole(person, role)
    await this.#spread()
    return { ...person, warnings }
  }

  async setGroup({ group, members, isIn }: GroupRequest): Promise<void> {
    const people = members.map((member) => this.member(member))
    const outsider = isIn ? undefined : people.find(({ id }) => !this.#view.groups.get(group)?.includes(id))
    if (outsider) throw new RoostError('MEMBER_NOT_FOUND', `${outsider.name} is not in group ${group}`)
    await this.#parts.vo.admin.setGroup(
      group,
      people.map(({ id }) => id),
      isIn,
    )
    await this.#spread()
  }

  async setInviters({ names, isIn }: InvitersRequest): Promise<void> {
    const { inviters, groups } = this.#view
    // A group that has lost all its members keeps its right, which can still be taken back.
    const known = [...groups.keys(), ...inviters.flatMap((entry) => granteeOf(entry).group ?? [])]
    const entries = await resolveAccessList(names, known, (name) => this.member(name).id)
    const unlisted = isIn ? [] : entries.filter((entry) => !inviters.includes(entry))
    if (unlisted.length > 0) {
      const list = accessNames(unlisted, (id) => this.#named(id).name).join(', ')
      throw new RoostError('MEMBER_NOT_FOUND', `the list of inviters does not name ${list}`, {
        hint: 'see it with `roost vo inviters`',
      })
    }
    await this.#parts.vo.admin.setInviters(entries, isIn)
    await this.#spread()
  }

  readonly handOver: VoSurface['handOver'] = async (request) => {
    const { handOver } = await import('./handover.ts')
    const report = await handOver(request, this.#parts.vo, this.#parts.plugins)
    await this.#spread()
    return { ...report, warnings: [...report.warnings, ...this.#removalWarnings([])] }
  }

  tickets(): TicketReport[] {
    return this.#view.tickets.map((ticket) => ({
      id: ticketId(ticket),
      state: ticketState(ticket, Date.now()),
      role: ticket.role,
      uses: ticket.uses,
      usedCount: ticket.admitted.length,
      labels: [...ticket.labels],
      expiresAtMs: ticket.expiresAtMs,
      issuer: this.#named(ticket.requester ?? ticket.issuer),
      node: this.#named(ticket.node),
    }))
  }

  async cancelTicket(id: string, caller?: Caller): Promise<string[]> {
    const matching = this.#view.tickets.filter((ticket) => ticketId(ticket) === id)
    const ticket = matching.find(({ issuer }) => issuer === this.#parts.vo.trust.user) ?? matching[0]
    if (!ticket)
      throw new RoostError('TICKET_UNKNOWN', `no ticket has the id ${id}`, {
        hint: 'list them with `roost vo tickets`',
      })
    if (
      caller?.via === 'guest' &&
      (ticket.requester !== caller.member?.id || ticket.issuer !== this.#parts.vo.user?.id)
    )
      throw new RoostError('DENIED', 'through a shared daemon, you can cancel only the tickets that it issued for you')
    await this.#parts.vo.admin.cancelTicket(ticket)
    const { vo, link, discovery } = this.#parts
    const redeemers = [ticket.node, ...(ticket.deputies ?? []).map(({ node }) => node)].filter(
      (node) =>
        node !== vo.certificates.node.id && this.#view.standingOf('node', node) === 'active' && discovery.get(node),
    )
    const counts = await Promise.all(redeemers.map((node) => link.copies.confirm([node])))
    const unreached = redeemers.filter((_, index) => counts[index] === 0).map((node) => this.#named(node).name)
    return unreached.map((name) => `${name} is unreachable, and accepts the ticket until the cancellation reaches it`)
  }

  startBackup(): string {
    const { name, fingerprint, admin } = this.#parts.vo
    return [
      `Recovery key of the roost grid ${name} (${fingerprint.slice(0, 16)}). Keep it secret and offline.`,
      'To become an admin, run `roost vo recover FILE` on any machine of that grid.',
      admin.startBackup(),
    ].join('\n')
  }

  async confirmBackup(text: string): Promise<boolean> {
    const outranksAll = await this.#parts.vo.admin.confirmBackup(text)
    await this.#spread()
    return outranksAll
  }

  async recover(text: string): Promise<Member> {
    const { vo, migration, userName } = this.#parts
    const name = vo.member?.name ?? userName
    const key = keyFromPem(text)
    if (key?.id === vo.authorityId) await migration.foundWith(key, name)
    else await vo.admin.recover(text, name)
    await vo.certificates.renew()
    await this.#spread()
    return this.#named(vo.trust.user ?? '')
  }

  async rotate(): Promise<string> {
    const file = await this.#parts.vo.admin.rotate()
    await this.#spread()
    return file
  }

  async dissolve(grid: string): Promise<string[]> {
    const { name, admin } = this.#parts.vo
    if (grid !== name)
      throw new RoostError('USAGE', `this grid is named ${name}, not ${grid}`, {
        hint: 'dissolving is permanent; give the name to confirm',
      })
    const warnings = this.#removalWarnings([])
    await admin.dissolve()
    return warnings
  }

  get #view(): RosterView {
    return this.#parts.vo.roster.view
  }

  /** Waits until a few other nodes have stored the latest change, or have failed to answer. */
  async #spread(): Promise<void> {
    const { link, network, discovery } = this.#parts
    const peers = network
      .connected()
      .filter((id) => discovery.get(id)?.state === 'alive' && this.#view.standingOf('node', id) === 'active')
    await link.copies.confirm(peers.slice(0, COPIES_COUNT))
  }

  /** Explains what removing these keys leaves open. */
  #removalWarnings(keys: readonly PeerId[]): string[] {
    const { vo, discovery } = this.#parts
    const view = this.#view
    const names = (ids: readonly PeerId[]): string => ids.map((id) => this.#named(id).name).join(', ')
    const owners = keys.flatMap((key) => [...(view.nodes.get(key)?.owners ?? [])].flatMap((owner) => owner ?? []))
    const ownRank = view.appointments.findIndex(({ member, isActive }) => isActive && member === vo.trust.user)
    const seniors = keys.filter(
      (key) =>
        key !== vo.trust.user &&
        view.appointments.slice(0, ownRank).some(({ member, isActive }) => isActive && member === key),
    )
    const isFirst = keys.some((key) => key === view.founding?.member || key === view.founding?.node)
    const holdsRecovery = isFirst && !view.appointments[0]?.isBackup
    const others = discovery
      .list()
      .filter(({ id }) => id !== vo.certificates.node.id)
      .filter(({ id }) => !keys.includes(id) && view.standingOf('node', id) !== 'revoked')
    const cases: [readonly PeerId[], string][] = [
      [
        others.some(({ state }) => state === 'alive') ? [] : others.slice(0, 1).map(({ id }) => id),
        'no other node is reachable; keep this daemon running until it reaches one, such as',
      ],
      [
        owners.filter((owner) => !keys.includes(owner) && view.mayInvite(owner)),
        "the machine holds its owner's key; if it was stolen, also revoke",
      ],
      [
        keys.filter((key) => !view.members.has(key) && !view.nodes.has(key)),
        'revoke the member and their machines separately; the roster does not link them for',
      ],
      [
        seniors,
        "a more senior admin can contest this; to make it final, repeat it after `roost vo recover` with the grid's first recovery file. Senior:",
      ],
      [
        holdsRecovery && view.founding ? [view.founding.node] : [],
        "the grid's recovery key, which outranks every admin, is still on",
      ],
    ]
    return cases.filter(([ids]) => ids.length > 0).map(([ids, text]) => `${text} ${names(ids)}`)
  }

  #named(id: PeerId): Member {
    const name = this.#view.members.get(id)?.name ?? this.#parts.discovery.get(id)?.name
    return { id, name: name ?? this.#view.nodes.get(id)?.name ?? id }
  }

  #people(): Member[] {
    return this.#parts.vo.knownMembers()
  }

  #nodes(): Member[] {
    const ids = new Set([...this.#view.nodes.keys(), ...this.#parts.discovery.list().map(({ id }) => id)])
    return [...ids].filter((id) => !this.#view.nodes.get(id)?.hasLeft).map((id) => this.#named(id))
  }
}

const STATES = { active: 'active', revoked: 'revoked', void: 'void', unknown: 'unlisted' } as const

function ticketId({ ticket }: RosterTicket): string {
  return Buffer.from(ticket, 'base64url').toString('hex', 0, 8)
}
