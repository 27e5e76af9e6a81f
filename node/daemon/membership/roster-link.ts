import { setTimeout as sleep } from 'node:timers/promises'
import {
  parsePresented,
  RoostError,
  ROSTER_ROUND_MS,
  rosterAckWire,
  RosterGossip,
  rosterWire,
} from '../../../overlay/index.ts'
import type { CallEnv, Discovery, Log, PeerId, Plain } from '../../../overlay/index.ts'
import type { Admitted, Network } from '../../net/index.ts'
import { CatchUp, isNodeRemoved, type Vo } from '../../vo/index.ts'

/** How long connections stay open after a dissolution, so that the statement gets through. */
const DISSOLVE_MS = 1_000
/** How long a node waits for a statement that it is asked about, and how often it looks. */
const ARRIVAL_MS = 2_000
const POLL_MS = 50
/** How long a silent node can delay a command. */
const ANSWER_MS = 5_000

/** Connects the roster to the network: it gossips, saves and enforces changes. */
export class RosterLink {
  readonly copies: RosterCopies
  readonly #vo: Vo
  readonly #network: Network
  readonly #log: Log
  readonly #catchUp: CatchUp
  readonly #discovery = Promise.withResolvers<Discovery>()
  readonly #timer: NodeJS.Timeout
  readonly #unwatch: () => void
  #successors = (): readonly PeerId[] => []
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
      () => network.connected(),
      () => this.#successors(),
    )
    const env = network.mount(rosterWire, gossip, ({ peer, reason }) =>
      network.penalize(peer, { protocol: 'roster', reason }),
    )
    // A statement may have arrived since the handshake compared the rosters.
    network.onAdmitted((peer) => gossip.compareWith(peer, env))
    this.#unwatch = vo.roster.watch(() => this.#onChange())
    this.#timer = setInterval(() => {
      if (network.connected().length > 0) this.#catchUp.noteOnline()
      this.#save()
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

  /** Merges a peer's roster, and then checks its credentials against the result. */
  async check(peer: PeerId, presented: unknown, pull: (request: Plain) => Promise<unknown>): Promise<Admitted> {
    const { admission, roster } = this.#vo
    const { roster: digest } = parsePresented(presented)
    if (digest !== roster.summary.digest) await admission.catchUp(peer, pull)
    const admitted = admission.check(peer, presented)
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

  #save(): void {
    this.#vo.rosterFile
      .save()
      .catch((error: unknown) => this.#log.error({ error }, 'failed to save the roster; will retry'))
  }

  #onChange(): void {
    this.#save()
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
