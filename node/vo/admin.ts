import { join } from 'node:path'
import {
  administer,
  currentIds,
  granteeOf,
  handoverOf,
  isSession,
  isMemberName,
  isVoName,
  RECOVERY,
  revocationOf,
  roleChangeOf,
  RoostError,
} from '../../overlay/index.ts'
import type {
  AccessList,
  Act,
  ActOf,
  Appointment,
  MemberRole,
  PeerId,
  Rebuild,
  RosterSigner,
  RosterTicket,
  RosterView,
} from '../../overlay/index.ts'
import type { Member } from '../../overlay/contract/index.ts'
import { makePrivateDirectory, writeFileAtomic } from '../data/index.ts'
import {
  createCrypto,
  generateKey,
  keyFromPem,
  loadKey,
  memberIdOf,
  pemOf,
  type Key,
  type User,
} from '../keys/index.ts'
import type { CredentialFiles } from './credential-files.ts'
import type { RosterFile } from './roster-file.ts'
import { notAdminError, requireNotRevoked, requireSession, requireNotHandedOver } from './standing.ts'

/** The folder in the user's directory for admin keys that have replaced `user.key`. Each file is named after its key. */
const ADMIN_KEYS = 'admin-keys'

interface RevokeOptions {
  readonly drainMs?: number | undefined
  readonly undo?: boolean | undefined
  readonly isDead?: boolean | undefined
}

export interface VoAdminDependencies {
  readonly self: PeerId
  readonly user: User | undefined
  readonly files: CredentialFiles
  readonly rosterFile: RosterFile
  readonly wallMs: () => number
}

/** Changes the roster as this node's user. A change is durable when it resolves. Most throw `DENIED` for a non-admin. */
export class VoAdmin {
  readonly #parts: VoAdminDependencies

  constructor(parts: VoAdminDependencies) {
    this.#parts = parts
  }

  /** Revokes members and nodes. `undo` also invalidates everything that they ever signed. */
  async revoke(targets: readonly PeerId[], options: RevokeOptions = {}): Promise<void> {
    await this.#commit(this.#revocationActs(targets, options))
  }

  /** Returns the roster as it would be after `revoke`, and throws if that would be refused. */
  previewRevocation(targets: readonly PeerId[], options: RevokeOptions): RosterView {
    const trial = this.#parts.rosterFile.roster.copy()
    administer(trial, this.#revocationActs(targets, options), this.#signer(), this.#parts.wallMs())
    return trial.view
  }

  #revocationActs(targets: readonly PeerId[], { drainMs, undo, isDead }: RevokeOptions): Act[] {
    const {
      rosterFile: { roster },
      wallMs,
    } = this.#parts
    const { view } = roster
    const act = {
      ...revocationOf(view, targets),
      ...(undo && { keep: [] }),
      ...(isDead && { isDead }),
      ...(drainMs && { drainUntilMs: wallMs() + drainMs }),
    }
    this.#requireAdminMachine(targets)
    if (undo) {
      const trial = roster.copy()
      trial.append(act, this.#signer(), wallMs())
      const isLockedOut =
        trial.view.roleOf(this.#member) !== 'admin' || trial.view.standingOf('node', this.#parts.self) !== 'active'
      if (isLockedOut || revocationOf(trial.view, targets).keep.length > 0)
        throw new RoostError(
          'CONFLICT',
          "cannot undo these statements: your role, this machine or another admin's decision rests on them",
          {
            hint: 'revoke without --cascade, or outrank that admin with `roost vo recover`',
          },
        )
    }
    return [...this.#retireAuthority(targets), act]
  }

  async setRole({ id, name }: Member, role: MemberRole): Promise<void> {
    const view = this.#view
    this.#signer()
    this.#requireNotRevoked(id)
    if (role === 'admin' || view.roleOf(id) === role) requireNotHandedOver(view, id)
    if (role !== 'admin')
      await this.#commit([...this.#retireAuthority(role === 'node' ? [id] : []), roleChangeOf(view, id, role)])
    else if (view.roleOf(id) !== 'admin')
      await this.#commit([{ type: 'appoint', member: id, name, key: this.#oldestKeyOf(id, name) }])
  }

  /** Makes the key of one of an admin's sessions an admin key. */
  async appointSession({ id: member, name }: Member, key: PeerId): Promise<void> {
    await this.#commit([{ type: 'appoint', member, name, key }])
  }

  /** Ends sessions beyond dispute, together with these appointments of their member. */
  async logOut(logout: ActOf<'logout'>, ends: readonly string[]): Promise<void> {
    const demotion = { ...roleChangeOf(this.#view, logout.member, 'member'), ends }
    await this.#commit([logout, ...this.#retireAuthority(logout.nodes), ...(ends.length > 0 ? [demotion] : [])])
  }

  /** The user's appointments whose keys are on this machine. */
  get ownAppointments(): string[] {
    return this.#signers().flatMap(({ appointment }) => appointment ?? [])
  }

  /** Throws `CONFLICT` if another member, other than a revoked one, has that name. */
  async rename(member: PeerId, name: string): Promise<void> {
    const { members, revocations } = this.#view
    if (!isMemberName(name))
      throw new RoostError('USAGE', `invalid member name ${JSON.stringify(name)}`, {
        hint: "use up to 40 letters and digits, with spaces and . _ - @ ' between them",
      })
    if ([...members.values()].some((one) => one.name === name && one.id !== member && !revocations.has(one.id)))
      throw new RoostError('CONFLICT', `another member is named ${name}`, { hint: 'choose another name' })
    await this.#commit([{ type: 'rename', member, name, replaces: currentIds(this.#view, { type: 'rename', member }) }])
  }

  async setGroup(group: string, members: readonly PeerId[], isIn: boolean): Promise<void> {
    if (!isVoName(group))
      throw new RoostError('USAGE', `invalid group name ${JSON.stringify(group)}`, {
        hint: 'use up to 40 letters, digits, `.`, `_` and `-`',
      })
    for (const member of members) this.#requireNotRevoked(member)
    const settings = [...new Set(members)].map((member) => ({ type: 'group' as const, group, member }))
    await this.#commit(settings.map((setting) => ({ ...setting, isIn, replaces: currentIds(this.#view, setting) })))
  }

  /** Gives or takes back the right to invite. */
  async setInviters(entries: AccessList, isIn: boolean): Promise<void> {
    const settings = entries.map((entry) => ({ type: 'inviter' as const, ...granteeOf(entry) }))
    await this.#commit(settings.map((setting) => ({ ...setting, isIn, replaces: currentIds(this.#view, setting) })))
  }

  async setPolicy(policy: Omit<ActOf<'policy'>, 'type' | 'replaces'>): Promise<void> {
    await this.#commit([{ type: 'policy', ...policy, replaces: currentIds(this.#view, { type: 'policy' }) }])
  }

  /** Replaces a quota, the quota ledger, a cordon or a queue. */
  async set(
    setting:
      | Omit<ActOf<'quota'>, 'replaces'>
      | Omit<ActOf<'ledger'>, 'replaces'>
      | Omit<ActOf<'cordon'>, 'replaces'>
      | Omit<ActOf<'queue'>, 'replaces'>,
  ): Promise<void> {
    await this.#commit([{ ...setting, replaces: currentIds(this.#view, setting) }])
  }

  async rebuild(orders: readonly Rebuild[]): Promise<void> {
    await this.#commit(orders.map((order) => ({ type: 'rebuild', ...order })))
  }

  /** Orders the rebuild of volumes as their owner, which needs no admin rights. */
  async rebuildOwn(orders: readonly Rebuild[]): Promise<void> {
    const { rosterFile, wallMs } = this.#parts
    requireNotRevoked(this.#view, 'member', this.#member)
    requireSession(this.#view, { member: this.#member, key: this.#user.id, wallMs: wallMs() })
    for (const order of orders) rosterFile.roster.append({ type: 'rebuild', ...order }, this.#user, wallMs())
    await rosterFile.save()
  }

  /** The member for whom this node's user signs. Throws `NOT_MEMBER` if it has none. */
  get member(): PeerId {
    return this.#member
  }

  async setRetiring(machine: PeerId, isRetiring: boolean): Promise<void> {
    const setting = { type: 'retire', machine } as const
    await this.#commit([{ ...setting, isRetiring, replaces: currentIds(this.#view, setting) }])
  }

  /** Cancels a ticket. Members may cancel their own. */
  async cancelTicket({ ticket, issuer, requester }: RosterTicket): Promise<void> {
    const { rosterFile, wallMs } = this.#parts
    const isOwn = [this.#view.memberOf(issuer), requester].includes(this.#member) && this.#view.mayInvite(this.#member)
    rosterFile.roster.append({ type: 'cancel', ticket }, isOwn ? this.#user : this.#signer(), wallMs())
    await rosterFile.save()
  }

  async handOver(handover: Omit<ActOf<'handover'>, 'type' | 'keep' | 'replaces'>): Promise<void> {
    await this.#commit([handoverOf(this.#view, handover)])
  }

  async dissolve(): Promise<void> {
    await this.#commit([{ type: 'dissolve' }])
  }

  /** Moves the user's admin rights to a new key, and returns its file. The user keeps their identity and seniority. */
  async rotate(): Promise<string> {
    this.#signer()
    const { id, file } = await this.#createAdminKey()
    const { rosterFile, wallMs } = this.#parts
    // Do not yield here: a concurrent rotation of the same appointment would look like a stolen key.
    for (const signer of this.#signers()) administer(rosterFile.roster, [{ type: 'rotate', key: id }], signer, wallMs())
    await rosterFile.save()
    return file
  }

  /**
   * Returns a key for a recovery file: the grid's own recovery key if it is still on this machine, or else a new one.
   * Nothing changes until `confirmBackup`, so the key is not lost if the file cannot be written.
   */
  startBackup(): string {
    this.#signer()
    const kept = this.#parts.files.recoveryKey()
    return pemOf(kept && this.#appointmentOf(kept) ? kept : generateKey())
  }

  /** Records that a key from `startBackup` is saved, and deletes this machine's copy. Returns whether it outranks all admins. */
  async confirmBackup(pem: string): Promise<boolean> {
    const key = parseRecoveryKey(pem)
    const member = this.#member
    const name = this.#view.members.get(member)?.name ?? ''
    if (!this.#appointmentOf(key)) this.#apply([{ type: 'appoint', member, name, key: key.id }], this.#signer())
    const signer = this.#recoverySigner(key)
    await this.#commit([{ type: 'backup' }], signer)
    if (signer.appointment === RECOVERY) await this.#parts.files.removeRecoveryKey()
    return signer.appointment === RECOVERY
  }

  /** Makes this node's user an admin with a recovery key. `name` is for a user who is not a member yet. */
  async recover(pem: string, name: string): Promise<void> {
    const member = this.#member
    requireNotRevoked(this.#view, 'member', member)
    const signer = this.#recoverySigner(parseRecoveryKey(pem))
    // Use a new key, since the reason for the recovery may be that an earlier one has leaked.
    const { id: key } = await this.#createAdminKey()
    const { ends, ...change } = roleChangeOf(this.#view, member, 'member')
    const earlier = ends.filter((id) => this.#view.admins.some((admin) => admin.id === id))
    const appoint = { type: 'appoint', member, name: this.#view.members.get(member)?.name ?? name, key } as const
    await this.#commit(earlier.length > 0 ? [{ ...change, ends: earlier }, appoint] : [appoint], signer)
  }

  /** Whether the user is an admin whose key is on this machine. */
  get canSign(): boolean {
    return this.#parts.user !== undefined && !this.#view.isDissolved && this.#signers().length > 0
  }

  /** Throws the reason why the user cannot sign as an admin on this machine, if there is one. */
  requireCanSign(): void {
    this.#signer()
  }

  get #view(): RosterView {
    return this.#parts.rosterFile.roster.view
  }

  get #user(): User {
    if (!this.#parts.user) throw new RoostError('NOT_MEMBER', 'this node has no user')
    return this.#parts.user
  }

  get #member(): PeerId {
    return memberIdOf(this.#user)
  }

  /** Returns the key of a member's most senior permanent session. Their first key may have been stolen. */
  #oldestKeyOf(member: PeerId, name: string): PeerId {
    const sessions = this.#view.keyHoldersOf(member).filter(isSession)
    const oldest = sessions.find(({ logout, expiresAtMs }) => !logout && expiresAtMs === Infinity)
    if (oldest || sessions.length === 0) return oldest?.id ?? member
    throw new RoostError('CONFLICT', `${name} has no session that could hold admin rights`, {
      hint: 'ask them to log in without --expires',
    })
  }

  /** The authority's key can admit anyone, so it must go when its machine or its owner goes. */
  #retireAuthority(removed: readonly PeerId[]): Act[] {
    const { view, authority } = this.#parts.rosterFile.roster
    const isAffected = removed.some((key) => key === view.founding?.member || key === view.founding?.node)
    return isAffected ? [revocationOf(view, [authority])] : []
  }

  /** Returns whether an admin would still have a machine without these members and machines. */
  keepsAdminMachine(targets: readonly PeerId[]): boolean {
    const view = this.#view
    const admins = view.admins.filter(({ member = '' }) => !targets.includes(member))
    const left = [...view.nodes.values()].filter(
      ({ id }) => !targets.includes(id) && view.standingOf('node', id) === 'active',
    )
    return left.some(({ owners }) => admins.some(({ member }) => owners.has(member)))
  }

  /** Throws if this machine is a target and no admin would have one left, from which to administer. */
  #requireAdminMachine(targets: readonly PeerId[]): void {
    if (targets.includes(this.#parts.self) && !this.keepsAdminMachine(targets))
      throw new RoostError('CONFLICT', 'this would remove the only machine of the last admin', {
        hint: 'appoint another one first with `roost vo role MEMBER admin`',
      })
  }

  #requireNotRevoked(member: PeerId): void {
    if (this.#view.revocations.has(member))
      throw new RoostError('CONFLICT', `${this.#view.members.get(member)?.name ?? member} has been revoked`, {
        hint: 'a revocation is permanent; invite them again with a new key',
      })
  }

  #apply(acts: readonly Act[], signer: RosterSigner): void {
    administer(this.#parts.rosterFile.roster, acts, signer, this.#parts.wallMs())
  }

  async #commit(acts: readonly Act[], signer: RosterSigner = this.#signer()): Promise<void> {
    this.#apply(acts, signer)
    await this.#parts.rosterFile.save()
  }

  /** Returns the user's appointments whose keys are on this machine, most senior first. */
  #signers(): RosterSigner[] {
    const user = this.#user
    return this.#view.admins.flatMap(({ id: appointment, key: id, member }) => {
      const key = member === this.#member && (id === user.id ? user.key : loadKey(this.#keyFile(id)))
      return key ? [{ id, appointment, crypto: createCrypto(key) }] : []
    })
  }

  #signer(): RosterSigner {
    const { admins } = this.#view
    requireNotRevoked(this.#view, 'member', this.#member)
    requireSession(this.#view, { member: this.#member, key: this.#user.id, wallMs: this.#parts.wallMs() })
    const [signer] = this.#signers()
    if (signer) return signer
    const own = admins.find(({ member }) => member === this.#member)
    if (own)
      throw new RoostError('DENIED', 'your admin key is not on this machine', {
        hint: 'run `roost vo sessions grant THIS-MACHINE` on the machine that has it, or `roost vo recover FILE` here',
      })
    throw notAdminError(this.#view)
  }

  #appointmentOf({ id }: Key): Appointment | undefined {
    return this.#view.appointments.find(({ key, isActive }) => isActive && key === id)
  }

  #recoverySigner(key: Key): RosterSigner {
    const appointment = this.#appointmentOf(key)
    if (appointment) return { id: key.id, appointment: appointment.id, crypto: createCrypto(key) }
    throw new RoostError('DENIED', 'the recovery file belongs to another grid, or to an admin who has been removed', {
      hint: 'run the command on a machine of the grid that the file names; `roost status` shows this one',
    })
  }

  async #createAdminKey(): Promise<{ id: PeerId; file: string }> {
    const key = generateKey()
    await makePrivateDirectory(join(this.#user.directory, ADMIN_KEYS))
    await writeFileAtomic(this.#keyFile(key.id), pemOf(key))
    return { id: key.id, file: this.#keyFile(key.id) }
  }

  #keyFile(id: PeerId): string {
    return join(this.#user.directory, ADMIN_KEYS, `${id}.key`)
  }
}

function parseRecoveryKey(text: string): Key {
  const key = keyFromPem(text)
  if (key) return key
  throw new RoostError('KEY_INVALID', 'the file holds no recovery key, or is damaged', {
    hint: 'use the file that `roost vo backup` wrote',
  })
}
