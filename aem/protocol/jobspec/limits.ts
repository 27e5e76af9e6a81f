/** Size limits of a description. Exceeding one fails with `JOB_MALFORMED`. */
export const NAME_CHARS_MAX = 200
export const RUN_CHARS_MAX = 64 * 1024
export const ARGUMENTS_COUNT_MAX = 4_096
export const EXPRESSION_CHARS_MAX = 16 * 1024
export const ENV_COUNT_MAX = 1_000
export const ENV_CHARS_MAX = 64 * 1024
export const LABELS_COUNT_MAX = 32
export const LABEL_VALUE_CHARS_MAX = 256
export const STAGE_COUNT_MAX = 1_000
export const PATH_CHARS_MAX = 1_024
export const CORES_MAX = 65_536
export const PRIORITY_MAX = 1_000
/** The highest value of `limits.processes`, which is Linux's `PID_MAX_LIMIT`. */
export const PROCESSES_MAX = 4_194_304
export const TIME_LIMIT_MS_MAX = 366 * 86_400_000
/** The shortest sampling interval. Each sample is written to every job log replica. */
export const SAMPLE_MS_MIN = 5_000
