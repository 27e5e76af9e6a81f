/**
 * How long one step of making a connection may take at a peer that has answered: a handshake, admission, the first words of a stream. On a
 * machine with far more to do than it can, what takes milliseconds elsewhere takes seconds, and whoever gives up and begins anew adds to
 * it. Behind a cable that was cut meanwhile, this is how long a peer is out of reach for nothing.
 */
export const SETUP_TIMEOUT_MS = 15_000
