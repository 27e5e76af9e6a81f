/**
 * The timeout for each step of connection setup once a peer has responded: the handshake, admission and stream
 * negotiation. On an overloaded machine these take seconds, and retrying early adds to the load. The cost is that a
 * link that fails mid-setup keeps the peer unreachable for this long.
 */
export const SETUP_TIMEOUT_MS = 15_000
