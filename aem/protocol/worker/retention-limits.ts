/**
 * The most finished units whose files are kept; beyond it the oldest move to other nodes. Each adds a log to read
 * at start-up.
 */
export const UNITS_KEPT_COUNT_MAX = 20_000
/** How many finished units stay in memory, since a controller may still ask to checkpoint one. */
export const UNITS_RECENT_COUNT = 1_000
/** How many elements of a large array are kept separately. Older ones are merged, and then count as one unit. */
export const ELEMENTS_SEPARATE_COUNT = 4_000
/** How many units are unloaded or deleted in one batch. */
export const UNITS_FORGOTTEN_COUNT = 50
/** How many ended copies of one service keep their files. */
export const COPIES_KEPT_COUNT = 10
