import type { Member } from '../../../overlay/contract/index.ts'
import { loginClaimShape, parseJoinRequest, RoostError, ROSTER_ROUND_MS, shape } from '../../../overlay/index.ts'
import type { Discovery, LoginClaim, PeerId, Plain, RosterView } from '../../../overlay/index.ts'
import { removeLogin, type Key } from '../../keys/index.ts'
import type { Network } from '../../net/index.ts'
import type { LoginRequest } from '../../api/index.ts'
import { GridUser, isLoginRequest, memberInReply, PendingLogin, withNodeProof, type Vo } from '../../vo/index.ts'

/** How long gossip may take to bring a statement here. It allows for a lost flood. */
const ARRIVAL_MS = 3 * ROSTER_ROUND_MS

type Contact = { readonly peer: PeerId; readonly addresses: readonly string[] }

const guestRequestShape = shape.record({
  peer: shape.peerId,
  addresses: shape.list(shape.text(512), 32),
  request: (value: unknown) => value as Plain & {},
})
const loginShape = shape.record({ claim: loginClaimShape })

interface Dependencies {
  readonly vo: Vo
  readonly nodeKey: Key
  readonly network: Pick<Network, 'requestJoin'>
  readonly discovery: Pick<Discovery, 'get'>
}

/** Gets the users of a running daemon into its grid, by passing their signed requests to the node that handles them. */
export class Enrolment {
  readonly #parts: Dependencies

  constructor(parts: Dependencies) {
    this.#parts = parts
  }

  /** Logs the daemon's own user in, which makes the member the owner of this machine. */
  async forOwner({ claim: given, witness }: LoginRequest): Promise<Member> {
    const { vo, nodeKey } = this.#parts
    const claim = loginClaimShape(given, 'claim')
    const pending = await PendingLogin.open(this.#user.base.directory, vo.fingerprint)
    if (pending.key !== claim.key)
      throw new RoostError('USAGE', `the daemon keeps its user's keys in ${this.#user.base.directory}`, {
        hint: 'set ROOST_CONFIG_DIR to that directory',
      })
    const current = vo.member
    const isSame = vo.roster.view.credentialsWith(claim.credential).some(({ member }) => member === current?.id)
    if (current && (isSame || (current.login && !vo.roster.view.removed.has(current.id))))
      throw new RoostError('ALREADY_JOINED', `you are already logged in as ${current.name}`, {
        hint: 'run this command on your other machine, or `roost vo logout` first',
      })
    const member = await this.#logIn(witness, withNodeProof(claim, vo.fingerprint, nodeKey))
    await pending.complete(member, Date.now())
    this.#reloadUser()
    return member
  }

  /** Deletes the key of the login of the daemon's user, if they have one. */
  async forgetOwner(): Promise<void> {
    await removeLogin(this.#user.base.directory, this.#parts.vo.fingerprint)
    this.#reloadUser()
  }

  /** Handles the request of any local user, who never becomes an owner of this machine. */
  async forGuest(value: unknown): Promise<Plain> {
    const { request, ...contact } = guestRequestShape(value, 'body')
    if (isLoginRequest(request))
      return { login: { ...(await this.#logIn(contact, loginShape(request, 'request').claim)) } }
    const claim = parseJoinRequest(request)
    const { user } = claim
    if (claim.type !== 'claim' || !user)
      throw new RoostError('MESSAGE_MALFORMED', "expected a login, or a user's claim to a ticket")
    await this.#ask(contact, { ...claim, isGuest: true })
    await this.#until((view) => view.members.has(user.id))
    return {}
  }

  get #user(): GridUser {
    const { user } = this.#parts.vo
    if (user instanceof GridUser) return user
    throw new RoostError('NOT_MEMBER', 'this node has no user')
  }

  #reloadUser(): void {
    this.#user.reload()
    this.#parts.vo.certificates.reloadMember()
  }

  async #logIn(witness: Contact, claim: LoginClaim): Promise<Member> {
    const member = memberInReply(await this.#ask(witness, { type: 'login', claim }))
    await this.#until((view) => view.sessionOf(member.id, claim.key) !== undefined)
    return member
  }

  async #ask({ peer, addresses }: Contact, request: Plain): Promise<unknown> {
    const { vo, nodeKey, network, discovery } = this.#parts
    if (peer === nodeKey.id) return vo.admission.join(peer, request)
    if (vo.roster.view.standingOf('node', peer) !== 'active')
      throw new RoostError(
        'TICKET_UNKNOWN',
        `the ticket comes from a node that is not in the roster of grid ${vo.name}`,
      )
    // A guest chooses these addresses, so they must not lead to a Unix socket that only the owner can open.
    const given = addresses.filter(
      (address) => /^\/(ip|dns)/.test(address) && !address.includes('/unix/') && address.endsWith(`/p2p/${peer}`),
    )
    return (await network.requestJoin([...new Set([...(discovery.get(peer)?.addresses ?? []), ...given])], request))
      .reply
  }

  async #until(holds: (view: RosterView) => boolean): Promise<void> {
    const { roster, rosterFile } = this.#parts.vo
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const look = (): void => void (holds(roster.view) && resolve())
    const unwatch = roster.watch(look)
    const timer = setTimeout(
      () =>
        reject(
          new RoostError('CALL_TIMEOUT', 'the request was accepted, but the result has not reached this node', {
            hint: 'run the same command again',
          }),
        ),
      ARRIVAL_MS,
    ).unref()
    look()
    await promise.finally(() => {
      unwatch()
      clearTimeout(timer)
    })
    await rosterFile.save()
  }
}
