import type { PeerId, Runtime } from '../../../../overlay/index.ts'
import { DAY_MS } from './changes.ts'
import { accountOf, alertKey, isFinished, keyOf, SENDERS_COUNT_MAX, TEXT_CHARS_MAX, type Delivery } from './entries.ts'
import type { Ledger } from './ledger.ts'
import { channelsOf, type Machine, type Machines } from './machines.ts'
import type { AlertPorts, Outcome } from './ports.ts'
import type { Replicator } from './replicator.ts'
import type { Recipient } from './settings.ts'

/** How long each node waits for the previous sender before it takes over a delivery. */
const STAGGER_MS = 30_000
/** How long the claim of a live node is respected. It exceeds `CONFIRM_MS` plus the longest attempt. */
const CLAIM_MS = 180_000
/** How long the claim of a node that seems down is respected. It exceeds the timeout of a webhook. */
const TAKEOVER_MS = 15_000
/** How long a node tries to show its claim to peers that seem alive, before it sends anyway. */
const CONFIRM_MS = 30_000
const WITNESSES_COUNT = 3
const CONCURRENT_COUNT_MAX = 8
/** With the backoff, these attempts take about an hour. */
const ATTEMPTS_COUNT_MAX = 25
const BACKOFF_MS_MIN = 2_000
const BACKOFF_MS_MAX = 300_000

export interface DispatcherParts {
  readonly env: Runtime & { sleep(delayMs: number): Promise<void> }
  readonly ports: Pick<AlertPorts, 'send' | 'authority' | 'log'>
  readonly ledger: Ledger
  readonly machines: Machines
  readonly replicator: Replicator
  /** Writes the ledger to disk. Never rejects, so that a full disk can still be reported. */
  readonly save: () => Promise<unknown>
}

/**
 * Sends queued notifications. All nodes put the possible senders in the same order. The first one claims the delivery,
 * shows the claim to the next few, and sends only if no other claim or result has replaced it.
 */
export class Dispatcher {
  readonly #parts: DispatcherParts
  readonly #running = new Map<string, Promise<unknown>>()
  /** When each version of a delivery became due here. Waits count from then, so they need no common clock. */
  readonly #seenMs = new WeakMap<Delivery, number>()

  constructor(parts: DispatcherParts) {
    this.#parts = parts
  }

  /** Starts the deliveries for which it is this node's turn. Returns whether any are unfinished. */
  dispatch(): boolean {
    const { ledger } = this.#parts
    const open = ledger.list('delivery').filter((delivery) => !isFinished(delivery))
    // Built-in rules go first, so that a member's slow targets cannot hold them up.
    const rank = (delivery: Delivery): number => Number(accountOf(delivery) !== undefined)
    open.sort((one, other) => rank(one) - rank(other) || positionOf(one) - positionOf(other))
    // A recipient gets the notifications about one alert in order.
    for (const [queue, [delivery]] of Map.groupBy(open, (one) => `${alertKey(one)} ${one.recipient}`)) {
      const recipient = delivery && ledger.settings.recipientOf(delivery)
      if (!recipient || this.#running.has(queue) || this.#running.size >= CONCURRENT_COUNT_MAX) continue
      if (this.#abandon(delivery) || !this.#isOwnTurn(delivery, recipient)) continue
      const release = (): boolean => this.#running.delete(queue)
      // An attempt rejects only if the node stops.
      this.#running.set(queue, this.#attempt(delivery, recipient).then(release, release))
    }
    return open.length > 0
  }

  /** Resolves when the attempts in progress have ended. */
  async idle(): Promise<void> {
    await Promise.all(this.#running.values())
  }

  /** Returns the live nodes that may be able to reach a recipient, best first. Each decides for itself in the end. */
  sendersFor({ type, member, origin }: Recipient): Machine[] {
    const { machines, ports } = this.#parts
    const isOwn = ({ id }: Machine): boolean => ports.authority.sponsorOf(id) === member
    const preference = (machine: Machine): number =>
      4 * Number(machine.id === origin) + 2 * Number(isOwn(machine)) + Number(channelsOf(machine).includes('private'))
    const sendsOwn = (machine: Machine): boolean => type === 'command' || channelsOf(machine).includes(`own-${type}`)
    const sendsOthers = (machine: Machine): boolean =>
      channelsOf(machine).includes(type) || (type === 'webhook' && channelsOf(machine).includes('private'))
    return machines.participants
      .filter((one) => sendsOthers(one) || (sendsOwn(one) && (isOwn(one) || one.id === origin)))
      .sort((one, other) => preference(other) - preference(one))
      .slice(0, SENDERS_COUNT_MAX)
  }

  /** Ends a delivery that is too old, or that only reflects that the reporting node was offline. */
  #abandon(delivery: Delivery): boolean {
    const { env, ledger, machines } = this.#parts
    const { event, atMs, isUnconfirmed, subjectId, error = 'no machine could send it in time' } = delivery
    const firing = event === 'resolved' ? ledger.get('delivery', keyOf({ ...delivery, event: 'firing' })) : undefined
    if (firing?.state === 'cancelled' || (isUnconfirmed && delivery.state !== 'sending' && machines.isUp(subjectId)))
      return ledger.put({ ...delivery, state: 'cancelled' })
    return env.wallMs > atMs + DAY_MS && ledger.put({ ...delivery, state: 'failed', error })
  }

  #isOwnTurn(delivery: Delivery, recipient: Recipient): boolean {
    const { env, machines } = this.#parts
    const { state, senders } = delivery
    const seenMs = this.#seenMs.get(delivery) ?? env.nowMs
    this.#seenMs.set(delivery, seenMs)
    let waitMs = delivery.backoffMs
    if (state === 'claimed' || state === 'sending') {
      const claimant = senders.at(-1) ?? ''
      if (claimant === env.self) return true
      waitMs = machines.isUp(claimant) ? CLAIM_MS : TAKEOVER_MS
    }
    const line = this.#lineFor(delivery, recipient)
    if (state === 'refused' && line.some((id) => !senders.includes(id))) waitMs = 0
    return line.includes(env.self) && env.nowMs >= seenMs + waitMs + line.indexOf(env.self) * STAGGER_MS
  }

  /** Orders the senders so that they take turns: a target may be unreachable from only some of them. */
  #lineFor({ senders }: Delivery, recipient: Recipient): PeerId[] {
    const ids = this.sendersFor(recipient).map(({ id }) => id)
    return ids.sort((one, other) => senders.indexOf(one) - senders.indexOf(other))
  }

  async #attempt(delivery: Delivery, recipient: Recipient): Promise<void> {
    const { env, ledger, ports, replicator, save } = this.#parts
    const earlier = delivery.senders.includes(env.self) ? [] : delivery.senders
    const senders = [...earlier, env.self].slice(-SENDERS_COUNT_MAX)
    const claim: Delivery = { ...delivery, state: 'claimed', round: delivery.round + 1, senders }
    const witnesses = (): PeerId[] => this.#witnessesOf(delivery, recipient)
    if (!ledger.put(claim) || !(await this.confirm(claim, witnesses))) return
    if (!ledger.put({ ...claim, state: 'sending' })) return
    const rule = ledger.settings.rules.get(claim.ruleKey)
    const result = this.#resultOf(claim, recipient, await ports.send(claim, recipient, rule))
    ledger.put(result)
    if (result.state === 'failed')
      ports.log.warn({ rule: rule?.name, subject: claim.subject, error: result.error }, 'failed to send an alert')
    await Promise.all([save(), ...witnesses().map((peer) => replicator.sync(peer))])
  }

  /** Shows a claim to the nodes that are most likely to compete for it. Returns whether it still stands. */
  async confirm(claim: Delivery, witnesses: () => readonly PeerId[]): Promise<boolean> {
    const { env, ledger, replicator } = this.#parts
    for (const untilMs = env.nowMs + CONFIRM_MS; ; await env.sleep(1_000)) {
      // Read the time first, so that a node that is suspended during an exchange makes another one.
      const isLastTry = env.nowMs >= untilMs
      const answers = await Promise.all(witnesses().map((peer) => replicator.sync(peer)))
      if (ledger.get('delivery', keyOf(claim)) !== claim) return false
      if (isLastTry || answers.every(Boolean)) return true
    }
  }

  #witnessesOf(delivery: Delivery, recipient: Recipient): PeerId[] {
    const { env, machines } = this.#parts
    const others = machines.participants.map(({ id }) => id)
    const ranked = new Set([...delivery.senders.slice(-1), ...this.#lineFor(delivery, recipient), ...others])
    return [...ranked].filter((id) => id !== env.self && machines.isUp(id)).slice(0, WITNESSES_COUNT)
  }

  #resultOf({ error: earlier, ...claim }: Delivery, recipient: Recipient, outcome: Outcome): Delivery {
    const isRefused = outcome.state === 'refused'
    const attemptsCount = claim.attemptsCount + Number(!isRefused)
    if (outcome.state === 'sent') return { ...claim, state: 'sent', attemptsCount }
    const hasUntried = this.sendersFor(recipient).some(({ id }) => !claim.senders.includes(id))
    const isLast = claim.event === 'test' ? !(isRefused && hasUntried) : attemptsCount >= ATTEMPTS_COUNT_MAX
    const halfAgeMs = Math.floor((this.#parts.env.wallMs - claim.atMs) / 2)
    return {
      ...claim,
      state: isLast ? 'failed' : outcome.state,
      attemptsCount,
      backoffMs: Math.min(BACKOFF_MS_MAX, Math.max(BACKOFF_MS_MIN, halfAgeMs)),
      // A refusal is less informative than the error from an actual attempt.
      error: (isRefused && attemptsCount > 0 && earlier) || outcome.error.slice(0, TEXT_CHARS_MAX).toWellFormed(),
    }
  }
}

function positionOf({ episode, event }: Delivery): number {
  return 2 * episode + Number(event === 'resolved')
}
