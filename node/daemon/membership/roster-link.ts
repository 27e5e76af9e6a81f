import { setTimeout as sleep } from 'node:timers/promises'
import {
  certifyWire,
  parsePresented,
  RoostError,
  ROSTER_ROUND_MS,
  rosterAckWire,
  RosterGossip,
  rosterWire,
} from '../../../overlay/index.ts'
import type { CallEnv, CertifyRequest, Discovery, JoinReply, Log, PeerId, Plain } from '../../../overlay/index.ts'
import type { Admitted, Network } from '../../net/index.ts'
import { CatchUp, isNodeRemoved, type Holders, type Vo } from '../../vo/index.ts'

/** How long a join waits for certificates from the first machine before it does without them. */
const CERTIFY_MS = 5_000
/** How long connections stay open after a dissolution, so that the statement gets through. */
const DISSOLVE_MS = 1_000
/** The most statements sent with a request for certificates. */
const RECENT_COUNT = 16
/** How long a node waits for a statement that it is asked about, and how often it looks. */
const ARRIVAL_MS = 2_000
const POLL_MS = 50
/** How long a silent node can delay a command. */
const ANSWER_MS = 5_000

/** Connects the roster to the network: it gossips, saves and enforces changes, and renews this node's certificates. */
export class RosterLink {
  readonly copies: RosterCopies
  readonly #vo: Vo
  readonly #network: Network
  readonly #log: Log
  readonly #catchUp: CatchUp
  readonly #discovery = Promise.withResolvers<Discovery>()
  /** The peers that keep a roster, which daemons of the first release do not. */
  readonly #upgraded = new Set<PeerId>()
  readonly #certifier: CallEnv<CertifyRequest, JoinReply>
  readonly #timer: NodeJS.Timeout
  readonly #unwatch: () => void
  #successors = (): readonly PeerId[] => []
  #renewing: Promise<void> | undefined
  #isSaidToHaveLeft = false

  constructor({ vo, network, log, hasJustJoined }: { vo: Vo; network: Network; log: Log; hasJustJoined: boolean }) {
    this.#vo = vo
    this.#network = network
    this.#log = log
    this.copies = new RosterCopies(vo, network)
    const known = async (): Promise<PeerId[]> =>
      (await this.#discovery.promise)
        .list()
        .toSorted((one, other) => Number(other.state === 'alive') - Number(one.state === 'alive'))
        .map(({ id }) => id)
    this.#catchUp = new CatchUp(
      { self: network.self, roster: vo.roster, known, connect: (peer) => network.connect(peer) },
      hasJustJoined,
    )
    const gossip = new RosterGossip(
      vo.roster,
      () => this.neighbours(),
      () => this.#successors(),
    )
    const env = network.mount(rosterWire, gossip, ({ peer, reason }) =>
      network.penalize(peer, { protocol: 'roster', reason }),
    )
    network.onAdmitted((peer) => {
      // A statement may have arrived since the handshake compared the rosters.
      if (this.#upgraded.has(peer)) gossip.compareWith(peer, env)
      this.#enrol()
    })
    this.#certifier = network.serve(certifyWire, {
      answer: (_from, { statements, ...holders }) => {
        vo.roster.merge(statements)
        return vo.joins.certify(holders)
      },
    })
    this.#unwatch = vo.roster.watch(() => this.#onChange())
    this.#timer = setInterval(() => {
      if (network.connected().length > 0) this.#catchUp.noteOnline()
      this.#save()
      this.#enrol()
    }, ROSTER_ROUND_MS).unref()
  }

  /** Supplies the source of addresses, which starts after the network. */
  useDiscovery(discovery: Discovery): void {
    this.#discovery.resolve(discovery)
    this.#successors = () => discovery.partners?.()?.successors ?? []
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer)
    this.#unwatch()
    await this.#vo.rosterFile.close()
  }

  /** The connected peers that keep no roster, and therefore do not enforce revocations. */
  outdated(): PeerId[] {
    return this.#network.connected().filter((peer) => !this.#upgraded.has(peer))
  }

  /** Merges a peer's roster, and then checks its credentials against the result. */
  async check(peer: PeerId, presented: unknown, pull: (request: Plain) => Promise<unknown>): Promise<Admitted> {
    const { admission, roster } = this.#vo
    const { roster: digest } = parsePresented(presented)
    if (digest !== undefined && digest !== roster.summary.digest) await admission.catchUp(peer, pull)
    const admitted = admission.check(peer, presented)
    if (digest === undefined) this.#upgraded.delete(peer)
    else this.#upgraded.add(peer)
    const confirm = async (): Promise<void> => {
      await this.#catchUp.confirm(peer)
      admission.check(peer, presented)
      this.#isSaidToHaveLeft = false
    }
    return { ...admitted, confirm }
  }

  /** Notes why an admission failed. A node that has left gets no roster, so only a refusal can tell a restored one. */
  noteRefusal({ data }: RoostError): void {
    if (data?.['left'] === this.#network.self) this.#isSaidToHaveLeft = true
  }

  /** Whether peers refuse this node because it has left the grid. Their word is not signed, so only reports use it. */
  get isTurnedAway(): boolean {
    return this.#isSaidToHaveLeft && this.#network.connected().length === 0
  }

  /** Fetches certificates for a joining node from the first machine, or returns undefined if that fails. */
  async askAuthority(holders: Holders): Promise<JoinReply | undefined> {
    const { roster, authorityPeer } = this.#vo
    const { state } = (await this.#discovery.promise).get(authorityPeer) ?? {}
    if (!roster.view.trustsAuthority || state === 'dead' || state === 'left') return undefined
    const statements = roster.entries
      .filter(({ act }) => act?.type === 'admit' || act?.type === 'ticket')
      .slice(-RECENT_COUNT)
      .map(({ statement }) => statement)
    try {
      return await this.#certifier.call(authorityPeer, { ...holders, statements }, { timeoutMs: CERTIFY_MS })
    } catch (error) {
      this.#log.info({ error }, 'the first machine issued no certificates; the new node signs its own')
      return undefined
    }
  }

  /** Renews the certificates if that is due. Never rejects. */
  renew(): Promise<void> {
    return (this.#renewing ??= this.#vo
      .renew((authority, request) => this.#askToRenew(authority, request))
      .then((isRenewed) => {
        if (isRenewed) this.#log.info({ untilMs: this.#vo.expiresAtMs }, 'certificate renewed')
      })
      .catch((error: unknown) => this.#log.warn({ error }, 'failed to renew the certificate; will retry'))
      .finally(() => (this.#renewing = undefined)))
  }

  /** Asks the first machine. A node that the roster does not list yet then tries its neighbours, which can add it too. */
  async #askToRenew(authority: PeerId, request: Plain): Promise<unknown> {
    const { contact, certificates } = this.#vo
    const discovery = await this.#discovery.promise
    let failure: unknown = new RoostError('AUTHORITY_UNREACHABLE', 'no address of the first machine is known')
    for (const peer of new Set([authority, ...(certificates.isUnlisted ? this.neighbours() : [])])) {
      const addresses = [...(discovery.get(peer)?.addresses ?? []), ...(peer === contact.peer ? contact.addresses : [])]
      try {
        if (addresses.length > 0) return (await this.#network.requestJoin(addresses, request)).reply
      } catch (error) {
        failure = error
      }
    }
    throw failure
  }

  /** Returns the connected peers that keep a roster. */
  neighbours(): PeerId[] {
    return this.#network.connected().filter((peer) => this.#upgraded.has(peer))
  }

  #enrol(): void {
    if (this.#vo.certificates.isUnlisted && this.neighbours().length > 0) void this.renew()
  }

  #save(): void {
    this.#vo.rosterFile
      .save()
      .catch((error: unknown) => this.#log.error({ error }, 'failed to save the roster; will retry'))
  }

  #onChange(): void {
    this.#save()
    this.#enrol()
    // Defer the disconnection, because gossip may be handling a message from one of those peers.
    setTimeout(() => this.#disconnectRemoved(), this.#vo.roster.view.isDissolved ? DISSOLVE_MS : 0).unref()
  }

  #disconnectRemoved(): void {
    const { view } = this.#vo.roster
    for (const peer of this.#network.connected()) {
      if (!isNodeRemoved(view, peer)) continue
      this.#log.info({ peer }, 'disconnecting a node that is no longer in the grid')
      this.#network.disconnect(peer, 'revoked')
    }
  }
}

/** Confirms that other nodes have stored a change, so that this machine may vanish as soon as the command returns. */
class RosterCopies {
  readonly #vo: Pick<Vo, 'roster'>
  readonly #env: CallEnv<{ readonly id: string }, { readonly isStored: boolean }>

  constructor(vo: Pick<Vo, 'roster' | 'rosterFile'>, network: Pick<Network, 'serve'>) {
    this.#vo = vo
    this.#env = network.serve(rosterAckWire, {
      answer: async (_from, { id }) => {
        for (let ms = 0; ms < ARRIVAL_MS && !vo.roster.has(id); ms += POLL_MS)
          await sleep(POLL_MS, null, { ref: false })
        const isStored = vo.roster.has(id)
        await vo.rosterFile.save()
        return { isStored }
      },
    })
  }

  /** Returns how many of these peers have stored a statement. Default: the newest one. Never rejects. */
  async confirm(peers: readonly PeerId[], id: string = this.#vo.roster.entries.at(-1)?.id ?? ''): Promise<number> {
    const replies = await Promise.allSettled(
      peers.map((peer) => this.#env.call(peer, { id }, { timeoutMs: ANSWER_MS })),
    )
    return replies.filter((reply) => reply.status === 'fulfilled' && reply.value.isStored).length
  }
}
