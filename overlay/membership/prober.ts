import type { Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { MembershipEnv } from './env.ts'
import type { MemberTable } from './member-table.ts'
import type { MembershipMessage } from './messages.ts'
import { sizeFactor, type MembershipOptions } from './options.ts'
import type { Disseminator } from './disseminator.ts'

/**
 * The limit on this node's own concurrent probes; further ones are skipped. Probes for other nodes have a separate
 * limit, so that a flood of ping-reqs cannot starve these.
 */
const OWN_PROBE_COUNT_MAX = 256
const PROBE_FOR_OTHERS_COUNT_MAX = 64
/** A helper sends its nack after this fraction of the requester's minimum wait, so that it arrives in time. */
const NACK_SHARE = 0.5
/** A local health score that ordinary churn and loss rarely cause. */
const DEGRADED_HEALTH = 3

const NO_HELPERS: readonly PeerId[] = []

/** A probe in flight. */
interface Probe {
  readonly id: number
  readonly target: PeerId
  /** The target's sequence number when the probe began. */
  readonly sequence: number | undefined
  /** The node that requested this indirect probe, or undefined for this node's own. */
  readonly requestedBy: { readonly requester: PeerId; readonly probe: number } | undefined
  /** The members asked to probe indirectly. `silentHelpers` are those that have not replied yet. */
  helpers: readonly PeerId[]
  silentHelpers: readonly PeerId[]
  readonly stopTiming: (() => void) | undefined
}

interface ProberDependencies {
  readonly own: () => Descriptor
  readonly timeRequest?: ((peer: PeerId) => () => void) | undefined
}

/**
 * Runs direct and indirect probes and keeps the local health score (Lifeguard, section IV-A). A node that misses nacks
 * from its helpers, or has to refute a suspicion, is probably slow itself. It then extends its timeouts by a factor of
 * up to `healthMax + 1`.
 */
export class Prober {
  readonly #table: MemberTable
  readonly #disseminator: Disseminator
  readonly #options: MembershipOptions
  readonly #own: () => Descriptor
  readonly #timeRequest: ProberDependencies['timeRequest']
  /** All probes in flight. There are usually few, so a linear search is enough. */
  #probes: Probe[] = []
  #probeCount = 0
  /** The id of the probe whose ping times out at the next tick, or 0. */
  #dueAtTick = 0
  /** Lifeguard's local health score: 0 is healthy. */
  #health = 0

  constructor(
    table: MemberTable,
    disseminator: Disseminator,
    { own, timeRequest }: ProberDependencies,
    options: MembershipOptions,
  ) {
    this.#table = table
    this.#disseminator = disseminator
    this.#own = own
    this.#timeRequest = timeRequest
    this.#options = options
  }

  /** The probe interval, scaled by the local health score. */
  get periodMs(): number {
    return this.#options.probeMs * (this.#health + 1)
  }

  /** Whether so many helpers have stayed silent that confirmers and relays probably would too. */
  get isDegraded(): boolean {
    return this.#health >= DEGRADED_HEALTH
  }

  degradeHealth(count = 1): void {
    this.#health = Math.min(this.#options.healthMax, this.#health + count)
  }

  isProbed(peer: PeerId): boolean {
    return this.#probes.some(({ target, requestedBy }) => target === peer && requestedBy === undefined)
  }

  ping(target: PeerId, env: MembershipEnv): void {
    this.#ping(target, undefined, this.#options.probeTimeoutMs * (this.#health + 1), env)
  }

  /**
   * Starts the probe of this interval. If the verdict is at least two intervals away, the next tick serves as the ping's
   * timeout, which saves a timer.
   */
  pingAtTick(target: PeerId, env: MembershipEnv): void {
    if (this.#health > 0 || sizeFactor(this.#table.livingCount) < 2) return this.ping(target, env)
    this.#dueAtTick = this.#ping(target, undefined, undefined, env)
  }

  /** Times out the ping of the previous tick, unless it has its own timer. */
  onTick(env: MembershipEnv): void {
    if (this.#dueAtTick !== 0) this.onPingTimeout(this.#dueAtTick, env)
    this.#dueAtTick = 0
  }

  /** Pings a dead member without tracking the probe. A reply starts the normal refutation. */
  pingDead(peer: PeerId, env: MembershipEnv): void {
    const probe = ++this.#probeCount
    env.send(peer, { type: 'ping', probe, sequence: this.#own().sequence })
  }

  /** Handles a ping-req. An unknown target is answered with an immediate nack. */
  handlePingRequest(requester: PeerId, message: MembershipMessage & { type: 'ping-for-me' }, env: MembershipEnv): void {
    const { target, probe } = message
    if (target === env.self || target === requester) return
    if (this.#table.get(target) === undefined) return env.send(requester, { type: 'nack', probe })
    const { probeMs, probeTimeoutMs } = this.#options
    this.#ping(target, { requester, probe }, (probeMs - probeTimeoutMs) * NACK_SHARE, env)
  }

  acknowledge(from: PeerId, message: MembershipMessage & { type: 'ack' }, env: MembershipEnv): void {
    const probe = this.#probes.find(({ id }) => id === message.probe)
    if (probe === undefined || (probe.target !== from && !probe.helpers.includes(from))) return
    this.#end(probe)
    if (from === probe.target) probe.stopTiming?.()
    if (probe.requestedBy === undefined) this.#health = Math.max(0, this.#health - 1)
    else {
      const { requester, probe: theirs } = probe.requestedBy
      env.send(requester, { type: 'ack', probe: theirs, sequence: this.#own().sequence })
    }
  }

  /** Records that a helper is alive but cannot reach the target either. */
  nack(from: PeerId, id: number): void {
    const probe = this.#probes.find((each) => each.id === id)
    if (probe !== undefined) probe.silentHelpers = probe.silentHelpers.filter((helper) => helper !== from)
  }

  /** Handles the timeout of a direct ping. */
  onPingTimeout(id: number, env: MembershipEnv): void {
    const probe = this.#probes.find((each) => each.id === id)
    if (probe === undefined) return
    if (probe.requestedBy !== undefined) this.#sendNack(probe, probe.requestedBy, env)
    else if (this.#table.isLiving(probe.target)) this.#probeIndirectly(probe, env)
    else this.#end(probe)
  }

  /** Ends a probe that timed out. Returns it if it was this node's own. */
  conclude(id: number): Pick<Probe, 'target' | 'sequence'> | undefined {
    const probe = this.#probes.find((each) => each.id === id)
    if (probe === undefined) return undefined
    this.#end(probe)
    if (probe.requestedBy !== undefined) return undefined
    if (probe.silentHelpers.length > 1) this.#disseminator.alert()
    this.degradeHealth(probe.silentHelpers.length)
    return probe
  }

  /** Cancels all probes without suspecting their targets. */
  abandon(): void {
    this.#probes = []
  }

  /** Sends a nack to the requester. A late ack is still forwarded. */
  #sendNack(probe: Probe, { requester, probe: theirs }: NonNullable<Probe['requestedBy']>, env: MembershipEnv): void {
    env.send(requester, { type: 'nack', probe: theirs })
    env.wakeAfter(this.#options.probeMs, { type: 'probe-over', probe: probe.id })
  }

  /** Sends ping-reqs to helpers and pings the target again. */
  #probeIndirectly(probe: Probe, env: MembershipEnv): void {
    const { probeMs, probeTimeoutMs, helperCount } = this.#options
    const { id, target } = probe
    probe.helpers = this.#table.draw(helperCount, env.rng, (peer, state) => peer !== target && state === 'alive')
    probe.silentHelpers = probe.helpers
    for (const helper of probe.helpers)
      env.send(helper, { type: 'ping-for-me', probe: id, target, ...this.#disseminator.piggybackFor(helper) })
    // The first ping or its ack may have been lost. At 5% loss, 90% of such targets answer a second ping.
    env.send(target, { type: 'ping', probe: id, sequence: this.#own().sequence })
    const verdictMs = probeMs * sizeFactor(this.#table.livingCount)
    const waitedMs = id === this.#dueAtTick ? Math.min(probeMs, verdictMs / 2) : probeTimeoutMs
    env.wakeAfter((verdictMs - waitedMs) * (this.#health + 1), { type: 'probe-over', probe: id })
  }

  /** Starts a probe and returns its id, or 0 if too many are in flight. */
  #ping(target: PeerId, requestedBy: Probe['requestedBy'], waitMs: number | undefined, env: MembershipEnv): number {
    const isOwn = requestedBy === undefined
    const sameCount = this.#probes.filter((probe) => (probe.requestedBy === undefined) === isOwn).length
    if (sameCount >= (isOwn ? OWN_PROBE_COUNT_MAX : PROBE_FOR_OTHERS_COUNT_MAX)) return 0
    const id = ++this.#probeCount
    const probedSequence = this.#table.get(target)?.sequence
    this.#probes.push({
      id,
      target,
      sequence: probedSequence,
      requestedBy,
      helpers: NO_HELPERS,
      silentHelpers: NO_HELPERS,
      stopTiming: this.#timeRequest?.(target),
    })
    const piggyback = this.#disseminator.piggybackFor(target)
    env.send(target, { type: 'ping', probe: id, sequence: this.#own().sequence, ...piggyback })
    if (waitMs !== undefined) env.wakeAfter(waitMs, { type: 'unanswered', probe: id })
    return id
  }

  #end(probe: Probe): void {
    this.#probes.splice(this.#probes.indexOf(probe), 1)
  }
}
