/**
 * The penalty for each kind of rejected message. Faults that an honest node can show because of clock skew, loss,
 * version differences or forwarded data weigh little or nothing. Messages that roost never sends weigh a lot. By
 * default a peer is banned at a score of 100.
 */
export const OFFENCE_WEIGHTS: Readonly<Record<string, number>> = {
  /** A frame longer than any valid message. */
  oversized: 16,
  /** Bytes that cannot be decoded. */
  unreadable: 8,
  /** An invalid signature. Honest nodes verify data before forwarding it. */
  forged: 6,
  /** A reply that omits long-established cell members. A recently partitioned node can do this honestly. */
  omission: 4,
  /** The peer read none of its replies for as long as a broken connection takes to time out. */
  stalled: 8,
  /** The peer keeps sending requests while its unread replies are at the buffer limit. */
  unread: 0.5,
  /** The peer sent another request before reading the previous reply. */
  ahead: 4,
  /** A decodable message with an unknown structure. A newer version may send up to one per second. */
  malformed: 1,
  /** Too many streams. An honest node can briefly exceed the limit with many concurrent lookups. */
  streams: 0.5,
  /** Too many requests, which is normal for a node that is catching up. */
  rate: 0.1,
  busy: 0.05,
  /** More unsolicited replies than delays can explain. */
  unasked: 0.05,
  /** An invalid expiry time by this machine's clock, which may itself be wrong. */
  expired: 0.02,
  'lives-too-long': 0.02,
  /** Two descriptors with one sequence number. That is the signer's fault, not the forwarder's. */
  conflict: 0,
}

/** The small penalty for protocol-specific reasons, so that a flood of them still leads to a ban. */
const OTHER_WEIGHT = 0.05

export function weightOf(reason: string): number {
  return Object.hasOwn(OFFENCE_WEIGHTS, reason) ? OFFENCE_WEIGHTS[reason]! : OTHER_WEIGHT
}
