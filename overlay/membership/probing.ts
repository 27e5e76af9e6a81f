import type { Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { MembershipEnv } from './env.ts'
import type { MemberTable } from './member-table.ts'
import type { MembershipMessage } from './messages.ts'
import { sizeFactor, type MembershipOptions } from './options.ts'
import type { Spreading } from './spreading.ts'
import { NO_UPDATES } from './updates.ts'

/**
 * Concurrent probes beyond these limits are skipped. The limits are separate so that a flood of ping-reqs cannot starve
 * this node's own probes.
 */
const OWN_PROBE_COUNT_MAX = 256
const PROBE_FOR_OTHERS_COUNT_MAX = 64
/** A helper sends its nack after this fraction of the requester's minimum wait, so that it arrives in time. */
const NACK_SHARE = 0.5

const NO_HELPERS: readonly PeerId[] = []

/** A probe in flight. */
interface Probe {
  readonly id: number
  readonly target: PeerId
  /** The node that requested this indirect probe, or undefined for this node's own. */
  readonly forWhom: { readonly asker: PeerId; readonly probe: number } | undefined
  /** The members asked to probe indirectly. `silentHelpers` are those that have not replied yet. */
  helpers: readonly PeerId[]
  silentHelpers: readonly PeerId[]
}

/**
 * Runs direct and indirect probes and keeps the local health score (Lifeguard, section IV-A). A node that misses nacks
 * from its helpers, or has to refute a suspicion, is probably slow itself. It then extends its timeouts by a factor of
 * up to `healthMax + 1`.
 */
export class Probing {
  readonly #table: MemberTable
  readonly #spreading: Spreading
  readonly #options: MembershipOptions
  readonly #own: () => Descriptor
  /** All probes in flight. There are usually few, so a linear search is enough. */
  #probes: Probe[] = []
  #probeCount = 0
  /** Lifeguard's local health score: 0 is healthy. */
  #health = 0

  constructor(table: MemberTable, spreading: Spreading, own: () => Descriptor, options: MembershipOptions) {
    this.#table = table
    this.#spreading = spreading
    this.#own = own
    this.#options = options
  }

  /** The probe interval, scaled by the local health score. */
  get periodMs(): number {
    return this.#options.probeMs * (this.#health + 1)
  }

  worsen(count = 1): void {
    this.#health = Math.min(this.#options.healthMax, this.#health + count)
  }

  isProbed(peer: PeerId): boolean {
    return this.#probes.some(({ target, forWhom }) => target === peer && forWhom === undefined)
  }

  ping(target: PeerId, env: MembershipEnv): void {
    this.#ping(target, undefined, this.#options.probeTimeoutMs * (this.#health + 1), env)
  }

  /** Pings a dead member without tracking the probe. A reply starts the normal refutation. */
  call(peer: PeerId, env: MembershipEnv): void {
    const probe = ++this.#probeCount
    env.send(peer, { type: 'ping', probe, sequence: this.#own().sequence, updates: NO_UPDATES })
  }

  /** Handles a ping-req. An unknown target is answered with an immediate nack. */
  pingFor(asker: PeerId, message: MembershipMessage & { type: 'ping-for-me' }, env: MembershipEnv): void {
    const { target, probe } = message
    if (target === env.self || target === asker) return
    if (this.#table.get(target) === undefined) return env.send(asker, { type: 'nack', probe })
    const { probeMs, probeTimeoutMs } = this.#options
    this.#ping(target, { asker, probe }, (probeMs - probeTimeoutMs) * NACK_SHARE, env)
  }

  acknowledge(from: PeerId, message: MembershipMessage & { type: 'ack' }, env: MembershipEnv): void {
    const probe = this.#probes.find(({ id }) => id === message.probe)
    if (probe === undefined || (probe.target !== from && !probe.helpers.includes(from))) return
    this.#end(probe)
    if (probe.forWhom === undefined) this.#health = Math.max(0, this.#health - 1)
    else {
      const { asker, probe: theirs } = probe.forWhom
      env.send(asker, { type: 'ack', probe: theirs, sequence: this.#own().sequence, updates: NO_UPDATES })
    }
  }

  /** Records that a helper is alive but cannot reach the target either. */
  nack(from: PeerId, id: number): void {
    const probe = this.#probes.find((each) => each.id === id)
    if (probe !== undefined) probe.silentHelpers = probe.silentHelpers.filter((helper) => helper !== from)
  }

  /** Handles the timeout of a direct ping. */
  goOn(id: number, env: MembershipEnv): void {
    const probe = this.#probes.find((each) => each.id === id)
    if (probe === undefined) return
    if (probe.forWhom !== undefined) this.#decline(probe, probe.forWhom, env)
    else if (this.#table.isLiving(probe.target)) this.#insist(probe, env)
    else this.#end(probe)
  }

  /** Ends a probe that timed out. Returns the target if the probe was this node's own. */
  conclude(id: number): PeerId | undefined {
    const probe = this.#probes.find((each) => each.id === id)
    if (probe === undefined) return undefined
    this.#end(probe)
    if (probe.forWhom !== undefined) return undefined
    this.worsen(probe.silentHelpers.length)
    return probe.target
  }

  /** Cancels all probes without suspecting their targets. */
  abandon(): void {
    this.#probes = []
  }

  /** Sends a nack to the requester. A late ack is still forwarded. */
  #decline(probe: Probe, { asker, probe: theirs }: NonNullable<Probe['forWhom']>, env: MembershipEnv): void {
    env.send(asker, { type: 'nack', probe: theirs })
    env.wakeAfter(this.#options.probeMs, { type: 'probe-over', probe: probe.id })
  }

  /** Sends ping-reqs to helpers and pings the target again. */
  #insist(probe: Probe, env: MembershipEnv): void {
    const { probeMs, probeTimeoutMs, helperCount } = this.#options
    const { id, target } = probe
    probe.helpers = this.#table.draw(helperCount, env.rng, (peer, state) => peer !== target && state === 'alive')
    probe.silentHelpers = probe.helpers
    for (const helper of probe.helpers)
      env.send(helper, { type: 'ping-for-me', probe: id, target, updates: this.#spreading.newsFor(helper) })
    // The first ping or its ack may have been lost. At 5% loss, 90% of such targets answer a second ping.
    env.send(target, { type: 'ping', probe: id, sequence: this.#own().sequence, updates: NO_UPDATES })
    const verdictMs = probeMs * sizeFactor(this.#table.livingCount)
    env.wakeAfter((verdictMs - probeTimeoutMs) * (this.#health + 1), { type: 'probe-over', probe: id })
  }

  #ping(target: PeerId, forWhom: Probe['forWhom'], waitMs: number, env: MembershipEnv): void {
    const isOwn = forWhom === undefined
    const sameCount = this.#probes.filter((probe) => (probe.forWhom === undefined) === isOwn).length
    if (sameCount >= (isOwn ? OWN_PROBE_COUNT_MAX : PROBE_FOR_OTHERS_COUNT_MAX)) return
    const id = ++this.#probeCount
    this.#probes.push({ id, target, forWhom, helpers: NO_HELPERS, silentHelpers: NO_HELPERS })
    const updates = this.#spreading.newsFor(target)
    env.send(target, { type: 'ping', probe: id, sequence: this.#own().sequence, updates })
    env.wakeAfter(waitMs, { type: 'unanswered', probe: id })
  }

  #end(probe: Probe): void {
    this.#probes.splice(this.#probes.indexOf(probe), 1)
  }
}
