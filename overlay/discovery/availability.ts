import type { Attributes } from '../attributes/index.ts'
import type { PeerId, Runtime } from '../env/index.ts'
import type { NodeInfo, Nodes } from './nodes.ts'

/** Holds a value such as `sometimes 30% learned`. The prefix leaves the name `Availability` to users' labels. */
export const AVAILABILITY_ATTRIBUTE = 'RoostAvailability'

/** Whether a machine stays up. */
export interface Availability {
  /** `unknown` if nothing could be guessed, until the machine has been up for days or off for a night. */
  readonly kind: 'always' | 'sometimes' | 'unknown'
  /** The approximate share of time for which it is up, from 0 to 1. */
  readonly share: number
  /** Whether its owner chose `kind`. */
  readonly isStated: boolean
  /** Whether `kind` is a guess that the machine's uptime has yet to confirm. */
  readonly isGuessed?: boolean | undefined
}

export interface Presence {
  readonly availability?: Availability
  readonly isAway?: boolean
  readonly protocol?: number
  readonly lastSeenAtMs?: number
}

export const UNKNOWN_AVAILABILITY: Availability = { kind: 'unknown', share: 0.5, isStated: false }

/** Further words may follow, such as `ephemeral` and `away`. */
const VALUE = /^(always|sometimes|unknown) (100|\d\d?)% (stated|learned)( guessed)?(?: |$)/

/** Returns a node's advertised availability, or `undefined` if the node is unknown or advertises none. */
export function availabilityOf(node: Pick<NodeInfo, 'attributes'> | undefined): Availability | undefined {
  const value = node?.attributes[AVAILABILITY_ATTRIBUTE]
  const match = typeof value === 'string' ? VALUE.exec(value) : null
  if (!match) return undefined
  const [, kind, percent, source, guessed] = match
  return {
    kind: kind as Availability['kind'],
    share: Number(percent) / 100,
    isStated: source === 'stated',
    ...(guessed && { isGuessed: true }),
  }
}

/** Returns the attributes that advertise an availability, and whether a suspend or shutdown is imminent. */
export function availabilityAttributes(availability: Availability, isGoingAway = false, forgets = false): Attributes {
  const { kind, share, isStated, isGuessed } = availability
  const value = `${kind} ${Math.round(100 * share)}% ${isStated ? 'stated' : 'learned'}${isGuessed ? ' guessed' : ''}`
  return { [AVAILABILITY_ATTRIBUTE]: `${value}${forgets ? ' ephemeral' : ''}${isGoingAway ? ' away' : ''}` }
}

/** Returns whether a node says that it forgets everything at power-off. */
export function isEphemeral(node: Partial<Pick<NodeInfo, 'attributes'>> | undefined): boolean {
  const value = node?.attributes?.[AVAILABILITY_ATTRIBUTE]
  return typeof value === 'string' && value.includes(' ephemeral')
}

/**
 * Returns whether a node may be given anything to keep for others, such as a replica, a vote or a backup. A
 * network-booted one could disclose it, and an ephemeral one would lose it.
 */
export function mayStoreOn(
  nodes: Pick<Nodes, 'isNetworkBooted'>,
  node: { readonly id: PeerId } & Partial<Pick<NodeInfo, 'attributes'>>,
): boolean {
  return !nodes.isNetworkBooted?.(node.id) && !isEphemeral(node)
}

/** Tells a machine's owner where its availability comes from, and how to change it. */
export function explainAvailability(
  availability: Availability,
  guessReason?: string,
): { readonly reason: string; readonly hint: string } {
  const { kind, share, isStated, isGuessed } = availability
  if (kind === 'unknown')
    return { reason: 'nothing shows it yet', hint: 'set it with `roost node availability always` or `sometimes`' }
  const hint = `change it with \`roost node availability ${kind === 'always' ? 'sometimes' : 'always'}\``
  if (isStated) return { reason: 'stated by its owner', hint }
  if (isGuessed) return { reason: guessReason === undefined ? 'guessed' : `guessed: ${guessReason}`, hint }
  return { reason: `learned: up about ${Math.round(100 * share)}% of the time`, hint }
}

/**
 * Returns whether a node is down and expected back: it is up only sometimes, it announced that it would sleep, or it
 * waits for an upgrade.
 */
export function isAway(node: Pick<NodeInfo, 'state' | 'attributes' | 'protocol'> | undefined): boolean {
  if (node?.state !== 'dead' && node?.state !== 'left') return false
  if (node.protocol !== undefined) return true
  const kind = availabilityOf(node)?.kind
  return (
    kind === 'sometimes' || (kind !== undefined && String(node.attributes[AVAILABILITY_ATTRIBUTE]).includes(' away'))
  )
}

/** Returns the Unix time at which this node last knew another to be up. */
export function lastSeenAtMs(node: NodeInfo, { nowMs, wallMs }: Pick<Runtime, 'nowMs' | 'wallMs'>): number {
  return node.lastSeenAtMs ?? Math.round(node.state === 'alive' ? wallMs : wallMs - (nowMs - node.sinceMs))
}

/** Describes for users whether a node stays up and, if it is down, since when and whether that is expected. */
export function presenceOf(node: NodeInfo, clock: Pick<Runtime, 'nowMs' | 'wallMs'>): Presence {
  const availability = availabilityOf(node)
  return {
    ...(availability && { availability }),
    ...(isAway(node) && { isAway: true }),
    ...(node.protocol !== undefined && { protocol: node.protocol }),
    ...(node.state !== 'alive' && { lastSeenAtMs: lastSeenAtMs(node, clock) }),
  }
}

/**
 * Sorts the most available first: stated, learned and guessed `always`, `unknown` or not advertised, and then
 * `sometimes` in steps of 25%. Similar machines compare as equal, so that small changes move nothing.
 */
export function compareAvailability(one: Availability | undefined, other: Availability | undefined): number {
  return rankOf(other) - rankOf(one)
}

function rankOf({ kind, share, isStated, isGuessed }: Availability = UNKNOWN_AVAILABILITY): number {
  if (kind === 'always' && isStated) return 7
  if (kind === 'always') return isGuessed ? 5 : 6
  return kind === 'unknown' ? 4 : Math.min(3, Math.floor(4 * share))
}
