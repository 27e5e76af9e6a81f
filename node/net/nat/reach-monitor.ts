import { repeat, type Repeating } from '../../../lib/common/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import type { Log } from '../../../overlay/contract/index.ts'
import { isPrivate, networkOf, type Reach, type DialBackResult } from '../base/index.ts'
import { DIAL_BACK_PAUSE_MS, type DialBackReply } from '../dial-back.ts'

/**
 * Determines whether this node is reachable. An inbound connection proves it at no cost. Otherwise two peers are asked
 * to dial back, and more if they disagree.
 *
 * A neighbour behind the same NAT can reach a node that no other peer can, so only the most distant peers count: those
 * with public addresses, else those outside the local subnets, else neighbours. Peers in different networks are asked
 * first.
 */

/** How often the local evidence is evaluated. Dial-backs are much rarer. */
const CHECK_MS = 1_000
/** How long to wait for an inbound connection after the first peer appears, before requesting a dial-back. */
const GRACE_MS = 3_000
/** How long an inbound connection counts as proof. A firewall may have closed since it was opened. */
const PROOF_MS = 1_800_000
/** The interval between dial-back checks while the node is reachable. */
const ASK_REACHABLE_MS = 1_800_000
const ASK_UNREACHABLE_MS = 60_000
/** The maximum number of peers per check. The third and fourth are asked only while the result is undecided. */
const CHECK_PEERS_COUNT_MAX = 4

/** A peer with a direct, admitted connection. `host` is an IP address, or the DNS name that was dialed. */
export interface DirectPeer {
  readonly peer: PeerId
  readonly host: string
  readonly isInbound: boolean
  readonly ageMs: number
}

export interface ReachDependencies {
  readonly nowMs: () => number
  readonly log: Log
  readonly peers: () => readonly DirectPeer[]
  /** Returns whether any peer is connected, including through a relay. */
  readonly isConnected: () => boolean
  /** Returns whether a peer has connected by WebSocket. That proves a way in that dial-backs cannot test. */
  readonly isReachedByUrl?: () => boolean
  readonly isNear: (host: string) => boolean
  /** Returns a string that changes when this machine moves to another network. */
  readonly networkLocation: () => string
  /** Returns the TCP ports on which this node should be reachable. */
  readonly ports: () => readonly number[]
  readonly ask: (peer: PeerId, ports: readonly number[]) => Promise<DialBackReply>
  /** This node's relay reservations. */
  readonly relays: {
    keep(isWanted: boolean): void
    peers(): readonly PeerId[]
  }
  /** Called when reachability changes. */
  readonly onVerdict: (isReachable: boolean) => void
  /** Called after each periodic evaluation. */
  readonly onTick: () => void
}

export class ReachMonitor {
  readonly #dependencies: ReachDependencies
  #timer: Repeating | undefined
  #isReachable: boolean | undefined
  #results: readonly DialBackResult[] = []
  /** This machine's network location at the last dial-back check. */
  #checkedIn: string | undefined
  #checking: Promise<void> | undefined
  #firstPeerMs: number | undefined
  #askedMs = -Infinity
  /** The network location and peer distance behind the current verdict. A change in either triggers a new check. */
  #decidedIn: string | undefined

  constructor(dependencies: ReachDependencies) {
    this.#dependencies = dependencies
  }

  start(): void {
    this.#timer = repeat(() => this.#refresh(), CHECK_MS)
  }

  stop(): void {
    this.#timer?.stop()
  }

  /** Whether this node is reachable, or undefined until there is evidence. */
  get isReachable(): boolean | undefined {
    return this.#isReachable
  }

  /** Returns the external hosts and ports at which peers have reached this node. Empty once the machine has moved. */
  seenAt(): readonly { readonly host: string; readonly port: number }[] {
    if (this.#checkedIn !== this.#dependencies.networkLocation()) return []
    return this.#results.flatMap(({ host, open }) => (host === undefined ? [] : open.map((port) => ({ host, port }))))
  }

  state(): Reach['state'] {
    const { isConnected, relays } = this.#dependencies
    if (!isConnected()) return this.#firstPeerMs === undefined ? 'unknown' : 'cut-off'
    if (this.#isReachable === undefined) return 'unknown'
    if (this.#isReachable) return 'reachable'
    return relays.peers().length > 0 ? 'relayed' : 'cut-off'
  }

  witnesses(): readonly DialBackResult[] {
    return this.#results
  }

  /** Runs a dial-back check now and resolves when it completes. */
  check(): Promise<void> {
    this.#checking ??= this.#ask().finally(() => (this.#checking = undefined))
    return this.#checking
  }

  #refresh(): void {
    const { nowMs, relays, ports, onTick, isConnected } = this.#dependencies
    const selected = this.#selectPeers()
    if (selected.length > 0 || isConnected()) this.#firstPeerMs ??= nowMs()
    if (this.#dependencies.isReachedByUrl?.()) this.#decide(true)
    else if (selected.length > 0) {
      if (ports().length === 0) this.#decide(false)
      else if (this.#isDue(selected)) void this.check()
    }
    relays.keep(this.#isReachable === false)
    onTick()
  }

  /** Returns whether a check is due. Accepts an inbound connection as proof, unless the last check failed. */
  #isDue(selected: readonly DirectPeer[]): boolean {
    const { nowMs } = this.#dependencies
    const circumstances = this.#circumstances(selected)
    // A connection from before a move proves nothing about the new network.
    if (this.#decidedIn !== undefined && this.#decidedIn !== circumstances) return true
    const isProved = selected.some(({ isInbound, ageMs }) => isInbound && ageMs < PROOF_MS)
    if (isProved && this.#isReachable !== false) {
      this.#decidedIn = circumstances
      this.#decide(true)
      return false
    }
    if (this.#isReachable === undefined && this.#askedMs === -Infinity) return nowMs() - this.#firstPeerMs! >= GRACE_MS
    return nowMs() - this.#askedMs >= (this.#isReachable === true ? ASK_REACHABLE_MS : ASK_UNREACHABLE_MS)
  }

  #circumstances(selected: readonly DirectPeer[]): string {
    return `${this.#distanceOf(selected[0]!)} ${this.#dependencies.networkLocation()}`
  }

  #distanceOf({ host }: DirectPeer): number {
    if (this.#dependencies.isNear(host)) return 2
    return isPrivate(host) ? 1 : 0
  }

  /** Returns the most distant peers, starting with one from each network. */
  #selectPeers(): readonly DirectPeer[] {
    const all = [...new Map(this.#dependencies.peers().map((peer) => [peer.peer, peer])).values()]
    const distance = Math.min(...all.map((peer) => this.#distanceOf(peer)))
    const selected = all.filter((peer) => this.#distanceOf(peer) === distance)
    const firsts = new Map(selected.toReversed().map((peer) => [networkOf(peer.host), peer]))
    const rank = (peer: DirectPeer): number => (firsts.get(networkOf(peer.host)) === peer ? 0 : 1)
    return selected.toSorted((left, right) => rank(left) - rank(right))
  }

  async #ask(): Promise<void> {
    const { nowMs } = this.#dependencies
    const selected = this.#selectPeers().slice(0, CHECK_PEERS_COUNT_MAX)
    if (selected.length === 0) return
    this.#askedMs = nowMs()
    const networkLocation = this.#dependencies.networkLocation()
    const hasMoved = this.#decidedIn?.endsWith(` ${networkLocation}`) === false
    this.#decidedIn = this.#circumstances(selected)
    let dialBacks = await this.#poll(selected)
    if (!hasMoved && this.#isDoubtful(dialBacks, selected)) {
      await new Promise((resolve) => setTimeout(resolve, DIAL_BACK_PAUSE_MS).unref())
      dialBacks = await this.#poll(selected)
    }
    const answered = dialBacks.filter(({ answer }) => answer !== 'silent')
    if (answered.length === 0) return
    this.#results = dialBacks
    this.#checkedIn = networkLocation
    this.#decide(balance(dialBacks) > 0 || this.#dependencies.isReachedByUrl?.() === true)
  }

  async #poll(selected: readonly DirectPeer[]): Promise<DialBackResult[]> {
    const { ports } = this.#dependencies
    const dialBacks: DialBackResult[] = []
    for (const asked of [selected.slice(0, 2), selected.slice(2, 3), selected.slice(3, 4)]) {
      if (Math.abs(balance(dialBacks)) >= 2) break
      dialBacks.push(...(await Promise.all(asked.map((peer) => this.#requestDialBack(peer, ports())))))
    }
    return dialBacks
  }

  /**
   * Returns whether the node would become unreachable on the word of a peer that has dialed it before. A dial-back also
   * fails if either machine stalls, or if the peer is dialing this node for another reason.
   */
  #isDoubtful(dialBacks: readonly DialBackResult[], selected: readonly DirectPeer[]): boolean {
    if (this.#isReachable === false || balance(dialBacks) > 0) return false
    const inbound = new Set(selected.filter(({ isInbound }) => isInbound).map(({ peer }) => peer))
    return dialBacks.some(({ peer, answer }) => answer === 'not-reached' && inbound.has(peer))
  }

  async #requestDialBack({ peer, isInbound }: DirectPeer, ports: readonly number[]): Promise<DialBackResult> {
    try {
      const { host, open } = await this.#dependencies.ask(peer, ports)
      const ours = open.filter((port) => ports.includes(port))
      // A peer that has come through a forwarded port has tried this node's port number on the forwarder.
      const isForwarded = isInbound && host !== undefined && isPrivate(host) && !this.#dependencies.isNear(host)
      return { peer, host, open: ours, answer: ours.length > 0 || isForwarded ? 'reached' : 'not-reached' }
    } catch {
      return { peer, host: undefined, open: [], answer: 'silent' }
    }
  }

  #decide(isReachable: boolean): void {
    if (this.#isReachable === isReachable) return
    this.#isReachable = isReachable
    this.#dependencies.log.info(
      { isReachable, witnesses: this.#results },
      isReachable ? 'this node is reachable' : 'this node is not directly reachable',
    )
    this.#dependencies.onVerdict(isReachable)
  }
}

/** Returns the number of successful dial-backs minus the number of failed ones. */
function balance(dialBacks: readonly DialBackResult[]): number {
  return dialBacks.reduce((sum, { answer }) => sum + (answer === 'reached' ? 1 : answer === 'not-reached' ? -1 : 0), 0)
}
