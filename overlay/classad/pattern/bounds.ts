/** The maximum length of a pattern. */
export const PATTERN_CHARS_MAX = 4_096

/** The maximum count in `{n,m}`. */
export const PATTERN_COUNT_MAX = 1_000

/** The maximum size of a compiled pattern, and thus the maximum cost per input character. */
export const PATTERN_INSTRUCTIONS_MAX = 4_000

/** The maximum nesting depth of groups. */
export const PATTERN_DEPTH_MAX = 100

/** The size of the cache of compiled patterns. The oldest is evicted first. */
export const PATTERNS_KEPT_MAX = 256
