import { setTimeout as sleep } from 'node:timers/promises'
import type { DoctorReply } from '../../node/api/index.ts'
import { decode } from '../../node/codec/index.ts'
import type { DataDirectory } from '../../node/data/index.ts'
import type { Key } from '../../node/keys/index.ts'
import type { Network } from '../../node/net/index.ts'
import {
  AttemptLimit,
  CredentialFiles,
  mayEnrol,
  noRosterError,
  type Vo,
  type VoDependencies,
} from '../../node/vo/index.ts'
import { asRoostError, CLOCK_TOLERANCE_MS, Mutex, RoostError, rosterPageShape, shape } from '../../overlay/index.ts'
import type { Contact, Log, PeerId, Plain } from '../../overlay/index.ts'
import { answerEnrolment, enrolmentRequestOf, showsIssuedCertificate } from './enrolment.ts'
import { completeFounding, foundFromDatabase } from './founding.ts'

/** How long the daemon's start waits for the first round of requests. */
const START_MS = 3_000
/** The pause between rounds, which keeps this node within each peer's limit of join attempts. */
const RETRY_MS = 10_000
/** The most known nodes, and the most callers, that one round asks. */
const CONTACTS_COUNT_MAX = 32
const DISCOVERY_BYTES_MAX = 4 * 1024 * 1024

const replyShape = shape.record({ roster: rosterPageShape })
const contactShape = shape.record({ peer: shape.peerId, addresses: shape.list(shape.text(1_024), 64) })
const discoveryShape = shape.record({ reserve: shape.optional(shape.list(contactShape, 4_096)) })

type Dialer = Pick<Network, 'requestJoin' | 'know' | 'connect'>

/**
 * Brings the nodes of a grid that release 0.1 created into a roster. The machine with the authority's key founds it, and
 * each other one enrols at a node that has it. Until then a node admits no peer, since its roster lists none.
 */
export class RosterMigration {
  readonly #vo: Vo
  readonly #parts: VoDependencies
  readonly #log: Log
  readonly #limit = new AttemptLimit()
  /** Keeps this node from founding a roster while it is receiving one. */
  readonly #mutex = new Mutex()
  #search: { readonly network: Dialer; readonly places: readonly (readonly string[])[] } | undefined
  /** The nodes of this grid that have tried to connect. libp2p has learned their addresses from that. */
  readonly #callers = new Set<PeerId>()
  #refusal: RoostError | undefined
  #timer: NodeJS.Timeout | undefined
  #isStopped = false

  private constructor(vo: Vo, parts: VoDependencies, log: Log) {
    this.#vo = vo
    this.#parts = parts
    this.#log = log
  }

  /** Founds the roster if this machine has the authority's key and the grid has none. Call it before the network starts. */
  static async open(vo: Vo, parts: VoDependencies, log: Log): Promise<RosterMigration> {
    if (vo.authorityKey && vo.roster.view.founding) await completeFounding(vo, parts)
    else if (vo.authorityKey) {
      await foundFromDatabase(vo, parts, vo.authorityKey)
      await vo.certificates.renew()
      log.info({}, "founded the grid's roster")
    }
    return new RosterMigration(vo, parts, log)
  }

  /** Handles a peer's request to enrol. Throws `BUSY` and the errors of `answerEnrolment`. */
  async answer(peer: PeerId, request: unknown): Promise<Plain> {
    this.#limit.take(peer, this.#parts.nowMs?.() ?? performance.now())
    return answerEnrolment(this.#vo, this.#parts, peer, request)
  }

  /**
   * Keeps asking until this node and its user are in the roster: at the `connect` addresses, at the contacts, of which
   * the first machine is one, and at the peers of earlier runs. Resolves after the first round, or `START_MS`.
   */
  async enrol(network: Dialer, contacts: readonly Contact[], connect: readonly string[]): Promise<void> {
    if (!this.#isUnlisted) return
    const all = [this.#vo.contact, ...contacts, ...(await readPastPeers(this.#parts.data, this.#log))]
    const others = all.filter(({ peer }) => peer !== this.#parts.nodeKey.id)
    const byPeer = [...Map.groupBy(others, ({ peer }) => peer).values()].slice(0, CONTACTS_COUNT_MAX)
    const places = byPeer.map((known) => [...new Set(known.flatMap(({ addresses }) => addresses))])
    this.#search = { network, places: [...places, ...connect.map((address) => [address])] }
    await Promise.race([this.#keepAsking(), sleep(START_MS, undefined, { ref: false })])
  }

  /** Notes a peer that asks for admission as one more to ask. A stranger must not be able to make this node dial. */
  noteCaller(peer: PeerId, presented: unknown): void {
    if (!this.#isUnlisted || this.#callers.has(peer) || this.#callers.size >= CONTACTS_COUNT_MAX) return
    if (showsIssuedCertificate(this.#vo, peer, presented, this.#wallMs)) this.#callers.add(peer)
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }

  /**
   * Takes the place of a lost first machine, with the authority's key from its backup. Throws `CONFLICT` if the grid has
   * a roster or that machine answers, because a second roster would split the grid.
   */
  foundWith(key: Key, name: string): Promise<void> {
    const vo = this.#vo
    return this.#mutex.run(async () => {
      const isFirstRunning = !vo.roster.view.founding && (await this.#askAll())
      if (vo.roster.view.founding)
        throw new RoostError(
          'CONFLICT',
          "this is the authority's key, which makes an admin only in a grid that has never had one",
          { hint: 'ask an admin, or use a file from `roost vo backup`; invitations work without either' },
        )
      if (isFirstRunning)
        throw new RoostError('CONFLICT', "the grid's first machine is still running", {
          hint: 'upgrade roost there instead',
        })
      // With the key on disk, the next start completes an interrupted attempt.
      await new CredentialFiles(this.#parts.data).storeAuthorityKey(key)
      await foundFromDatabase(vo, this.#parts, key, name)
      vo.authorityKey = key
    })
  }

  /** Reports what this node or its user is waiting for, if they are not in the roster yet. */
  check(): DoctorReply['checks'][number] | undefined {
    if (!this.#isUnlisted) return undefined
    const { roster, certificates } = this.#vo
    const isNodeListed = roster.view.nodes.has(certificates.node.id)
    const report = (detail: string, hint: string | undefined): DoctorReply['checks'][number] => ({
      name: 'membership',
      state: isNodeListed ? 'warning' : 'failed',
      detail,
      hint,
    })
    const subject = isNodeListed ? "this machine's user" : 'this machine'
    const rejoin =
      'to join again with the same data, run `roost down && roost join TICKET`, with a ticket from `roost invite` on an upgraded machine'
    if (!isNodeListed && this.#wallMs > certificates.node.untilMs + CLOCK_TOLERANCE_MS)
      return report("this machine's certificate expired before it was added to the grid's roster", rejoin)
    if (this.#refusal)
      return report(
        `${subject} cannot be added to the grid's roster: ${this.#refusal.message}`,
        'ask an admin of the grid',
      )
    if (roster.view.founding)
      return report(`${subject} is not in the grid's roster yet`, "start a member's machine that has been upgraded")
    const { message, hint } = noRosterError()
    return report(message, hint)
  }

  get #wallMs(): number {
    return (this.#parts.wallMs ?? Date.now)()
  }

  /** Whether the node or its user has a certificate from the authority that the roster does not reflect yet. */
  get #isUnlisted(): boolean {
    const { node, member } = this.#vo.certificates
    const { view } = this.#vo.roster
    if (!node.isSelfSigned && mayEnrol(view, 'node', node.id)) return true
    const isNodeActive = view.standingOf('node', node.id) === 'active'
    return isNodeActive && member !== undefined && !member.isSelfSigned && mayEnrol(view, 'member', member.id)
  }

  /** Runs one round, and schedules the next if that is needed. Never rejects. */
  async #keepAsking(): Promise<void> {
    try {
      await this.#mutex.run(async () => this.#isUnlisted && this.#askAll())
      if (!this.#isStopped) await this.#vo.certificates.renew()
    } catch (error) {
      this.#log.warn({ error }, 'failed to complete the enrolment')
    }
    if (this.#isUnlisted && !this.#isStopped) this.#timer = setTimeout(() => void this.#keepAsking(), RETRY_MS).unref()
  }

  /** Asks one node after another, so that only one admits this one. Returns whether the first machine is running. */
  async #askAll(): Promise<boolean> {
    if (!this.#search) return false
    const { network, places } = this.#search
    let isFirstRunning = false
    const known = new Set(places.flat().map((address) => address.split('/p2p/').at(-1)))
    const callers = [...this.#callers].flatMap((peer) => (known.has(peer) ? [] : [[`/p2p/${peer}`]]))
    for (const addresses of [...places, ...callers]) {
      if (this.#isStopped) break
      try {
        await this.#ask(network, addresses)
        break
      } catch (thrown) {
        const error = asRoostError(thrown)
        this.#log.debug({ error, addresses }, 'a node did not enrol this one')
        if (error.code.startsWith('CREDENTIAL_')) this.#refusal = error
        // In release 0.1, only the first machine invited others, so it is the contact.
        if (addresses === places[0] && error.code !== 'PEER_UNREACHABLE') isFirstRunning = true
      }
    }
    return isFirstRunning
  }

  async #ask(network: Dialer, addresses: readonly string[]): Promise<void> {
    const { roster, rosterFile } = this.#vo
    const { peer, reply } = await network.requestJoin(addresses, enrolmentRequestOf(this.#vo, this.#parts))
    roster.merge(replyShape(reply, 'enrolment reply').roster.statements, 'unadmitted')
    if (!roster.view.founding) throw new RoostError('MESSAGE_MALFORMED', "the reply lacks the grid's roster")
    this.#refusal = undefined
    await rosterFile.save()
    this.#log.info({ peer }, "enrolled in the grid's roster")
    // Admission fetches the part of the roster that did not fit into the reply.
    if (!addresses.includes(`/p2p/${peer}`)) network.know(peer, addresses)
    network.connect(peer).catch((error: unknown) => this.#log.info({ error, peer }, 'failed to connect; will retry'))
  }
}

/** Returns the peers that discovery has saved. Release 0.1 kept no other addresses. */
async function readPastPeers(data: DataDirectory, log: Log): Promise<readonly Contact[]> {
  try {
    const bytes = await data.store('node').get('discovery')
    return (bytes && discoveryShape(decode(bytes, { bytesMax: DISCOVERY_BYTES_MAX }), 'discovery').reserve) ?? []
  } catch (error) {
    log.warn({ error }, 'ignoring corrupt discovery state')
    return []
  }
}
