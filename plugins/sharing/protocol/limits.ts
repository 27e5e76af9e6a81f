/** The kind of the replica groups that hold spaces. */
export const SPACE_KIND = 'space'
/** Each member's name for their personal space, which is created on first use. */
export const DEFAULT_SPACE = 'default'
/** The group that holds all personal spaces, so that a further member needs no further replicas and no majority. */
export const PERSONAL_GROUP = 'default-of-each-member-1'
/** The name of the space in the group `default`, which all members shared before 0.5. No other space can have it. */
export const OLD_DEFAULT_SPACE = 'old_default'
export const SPACE_NAME = /^[a-z0-9](?:[a-z0-9-]{0,22}[a-z0-9])?$/

export const KEY_CHARS_MAX = 256
/** The limit on the JSON text of a value or message. */
export const VALUE_BYTES_MAX = 48 * 1024
/** The limit on a write. Its history entry must fit into one reply of 64 KiB. */
export const WRITE_WEIGHT_MAX = 56 * 1024
/** A reply takes further items only below this weight. */
export const PAGE_WEIGHT_MAX = 60 * 1024
/** The limit on the keys of a read, on the conditions and the writes of a transaction, and on a batch of messages. */
export const BATCH_COUNT_MAX = 128
export const PAGE_COUNT_MAX = 1_000
export const TTL_MS_MAX = 365 * 86_400_000

/** Replicas enforce these limits while they apply commands, so changing one changes the format. */
export const OBJECTS_COUNT_MAX = 100_000
export const OBJECTS_BYTES_MAX = 64 * 1024 ** 2
export const HISTORY_COUNT_MAX = 10_000
export const HISTORY_WEIGHT_MAX = 8 * 1024 ** 2

/** The limit on a grid's spaces, without the personal ones. Concurrent creations can exceed it. */
export const SPACES_COUNT_MAX = 100
/** The limit on a grid's space names. A removed space keeps its empty group, and a node hosts at most 1,024 groups. */
export const SPACE_NAMES_COUNT_MAX = 500
/** The timeout of a request to a space. It allows for an election on overloaded machines. */
export const ASK = { timeoutMs: 20_000 } as const
