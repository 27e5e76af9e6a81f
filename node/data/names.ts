/** Names of the files in the data directory that the daemon creates for its clients. */

/** The Unix socket of the HTTP API. Any process that can open it acts as the daemon's user. */
export const SOCKET_NAME = 'roost.sock'
/** The bearer token for the loopback listener, on one line. */
export const TOKEN_NAME = 'api.token'
/** The hashes of the scoped API tokens. */
export const SCOPED_TOKENS_NAME = 'api-tokens.json'
/** The log of a detached daemon. */
export const LOG_NAME = 'daemon.log'
/** Exists if this machine is a client. It is deleted with the credentials. */
export const CLIENT_MARKER = 'vo/client'
/** Names the shared daemon that a user without a daemon of their own has chosen. */
export const GUEST_FILE = 'shared-daemon.json'
/** Holds the build that an admin offers, and the state of `roost upgrade`. */
export const UPGRADE_DIRECTORY = 'upgrade'
