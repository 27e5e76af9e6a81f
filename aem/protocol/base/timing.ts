/** The scheduler's timeouts and intervals, with their trade-offs. */

/** The timeout of a request between nodes. It includes a disk write at the receiver. */
export const CALL_MS = 5_000

/**
 * How long a node holds resources while a gang is assembled. It covers a few slow calls; a longer hold lets a dead
 * controller block more.
 */
export const HOLD_MS = 15_000

/** The timeout of a node search. */
export const FIND_MS = 5_000

/** How long similar jobs reuse a search result. A longer time saves searches, but tries more stale candidates. */
export const CANDIDATE_TTL_MS = 500

/** How long a worker delays a start report. A short unit's start and exit then cost the controller only one write. */
export const START_REPORT_DELAY_MS = 25

/** The interval between writes of usage records. No job waits for them, and batches are cheap. */
export const USAGE_GAP_MS = 100

/**
 * The backoff between placement attempts. New nodes and finished jobs also trigger attempts. Longer delays lower the
 * load but start jobs later.
 */
export const PLACE_BACKOFF = { firstMs: 250, lastMs: 10_000 } as const

/**
 * How often a queued job refreshes its queue entries and searches for other nodes. This is a fallback, since nodes send
 * offers. Gangs refresh more often, to keep their nodes' start estimates aligned. With many jobs the interval grows, so
 * that a controller refreshes at most one per `LOOK_GAP_MS`.
 */
export const QUEUE_REFRESH_MS = 600_000
export const GANG_QUEUE_REFRESH_MS = 30_000
export const LOOK_GAP_MS = 1_000

/** The average interval between searches for jobs of one kind that cannot wait in node queues. */
export const SEEK_GAP_MS = 200

/**
 * The backoff between searches for capacity on nodes where the controller has nothing queued, such as new or restarted
 * nodes. One job searches on behalf of all jobs of its kind.
 */
export const LOOK_BACKOFF = { firstMs: 15_000, lastMs: 300_000 } as const

/** The backoff between repeated offers. Most are accepted at once, but a gang must wait for its other nodes. */
export const OFFER_BACKOFF = { firstMs: 1_000, lastMs: 15_000 } as const

/**
 * How long a node keeps an offer open for a job that could accept it. This limits the harm from a stuck or dishonest
 * controller.
 */
export const OFFER_MS_MAX = 60_000

/**
 * How long a node keeps an offer open for a silent controller. It then skips that controller's jobs, and probes it at
 * this interval.
 */
export const OFFER_SILENCE_MS = 15_000

/** How often a node replans its queue, in case the passage of time has freed resources. */
export const QUEUE_LOOK_MS = 5_000

/** The minimum interval between preemption checks, which coalesces bursts of arrivals. */
export const PREEMPT_GAP_MS = 250

/**
 * How long a preemption offer or request stays valid. Each queue check repeats it, so it survives 1 or 2 lost messages.
 */
export const PREEMPT_TTL_MS = 3 * QUEUE_LOOK_MS

/** The backoff between attempts of a failing job, so that it cannot keep the grid busy with restarts. */
export const RETRY_BACKOFF = { firstMs: 1_000, lastMs: 60_000 } as const

/** The minimum interval between log events that update why a job is waiting. It limits the growth of the log. */
export const QUEUED_EVENT_GAP_MS = 60_000

/** How long a job avoids a node that refused it with a permanent error. Each such attempt would add to the job log. */
export const AVOID_MS = 300_000

/** A unit that fails sooner than this counts against its node. Most programs have found their dependencies by then. */
export const QUICK_FAILURE_MS = 10_000

/** How long a node stays blocklisted. A longer time fails fewer jobs, but leaves a repaired node idle. */
export const BAD_NODE_MS = 600_000

/** The backoff for a request that must be delivered even if its node is down for a while. */
export const REPEAT_BACKOFF = { firstMs: 250, lastMs: 10_000 } as const

/** How long placement waits to learn which nodes store a job's input. */
export const INPUT_LOOKUP_MS_MAX = 100

/** How long a successful unit keeps trying to copy its outputs to a volume. It covers a restart of all replicas. */
export const PUBLISH_MS_MAX = 3_600_000

/** The backoff between lookups of an unreachable dependency. Each lookup may query many nodes. */
export const SEEK_BACKOFF = { firstMs: 250, lastMs: 30_000 } as const

/** How often a controller polls a silent unit's log. This is a fallback, since workers push reports. */
export const FOLLOW_MS = 30_000

/** How long a node may be down before its unleased units count as lost. It covers a daemon restart. */
export const GRACE_MS = 10_000

/**
 * How long units keep running without contact with their controller. A longer lease survives slower restarts, but
 * delays the retry of jobs from a dead node. Slurm waits 300 s (`SlurmdTimeout`).
 */
export const LEASE_MS = 45_000

/** How long a unit stays frozen after its lease has expired. It covers a weekend, but ties up the unit's resources. */
export const FROZEN_MS_MAX = 72 * 3_600_000

/** The number of renewals per lease period. Two of them may be lost. */
export const LEASE_RENEWALS = 3

/** The backoff after a failed lease renewal. */
export const LEASE_BACKOFF = { firstMs: 250, lastMs: 3_000 } as const

/**
 * The longest that a unit can outlive its lease. The lease is checked every 3 s, KILL follows TERM after 5 s, and
 * leftover processes are gone within another 5 s.
 */
export const LEASE_STOP_MS = 15_000

/** The assumed maximum drift between two monotonic clocks. NTP slews by at most 0.05%, and quartz drifts less. */
export const LEASE_DRIFT_SHARE = 0.01

/** How often a worker asks whether a confirmed unit that has not been started is still wanted. */
export const CONFIRMED_ASK_MS = 5_000

/**
 * How long a confirmed unit waits for its controller to start it before it is released. It keeps its cores until then,
 * because a committed gang must be able to start in full.
 */
export const CONFIRMED_MS_MAX = 3_600_000

/** The delay between TERM and KILL, and between repeated KILLs. */
export const KILL_AFTER_MS = 5_000

/** How long before a reservation starts overdue units are stopped, so that its resources are free in time. */
export const EVICT_MS = 2 * KILL_AFTER_MS

/** How often a node checks each reservation and asks the controller whether it is still wanted. */
export const RESERVED_LOOK_MS = 60_000

/**
 * How long a reserved node may be down before it is replaced. The owner sees the loss at once. A shorter time restores
 * the reservation sooner; a longer one tolerates reboots.
 */
export const REPLACE_MS = 60_000

/** The backoff for polling a unit's checkpoint, which takes from milliseconds to minutes. */
export const SAVE_BACKOFF = { firstMs: 100, lastMs: 5_000 } as const

/** The backoff for polling a step of a gang's checkpoint. It is short, because the other units may be frozen. */
export const STEP_BACKOFF = { firstMs: 50, lastMs: 1_000 } as const

/** How often a worker searches a unit's processes for ranks that can take the checkpoint signal. */
export const RANKS_LOOK_MS = 500

/** How long a worker, or a gang's controller, may be silent during a checkpoint. It covers a daemon restart. */
export const SAVE_SILENCE_MS = 60_000

/** How long a departing worker waits for the next request for a stopped unit's files. It exceeds `SAVE_BACKOFF`. */
export const FINAL_COPY_MS = 10_000

/** How often a worker checks whether a program has exited after its checkpoint signal. */
export const WRITTEN_LOOK_MS = 100

/** How often a worker checks whether units must migrate away. It repeats a request after `MOVE_AGAIN_MS`. */
export const MOVE_LOOK_MS = 2_000
export const MOVE_AGAIN_MS = 60_000

/**
 * How long a finished unit's sandbox and output are kept. This matches the retention of jobs; a shorter time frees disk
 * space sooner.
 */
export const KEEP_MS = 30 * 24 * 3_600_000
/**
 * How long a node that is over its disk limit offers results to other nodes before it deletes their only copy. It takes
 * no jobs meanwhile. One day lets a machine that is off at night return.
 */
export const HANDOVER_MS_MAX = 24 * 3_600_000

/** How late expired units may be deleted, so that one wake-up handles a batch. */
export const EXPIRY_GAP_MS = 60_000

/** The delay before a failed store write is retried. */
export const STORE_RETRY_MS = 1_000

/** The window in which membership changes are coalesced into one placement retry. */
export const NODES_CHANGED_MS = 250

/** The free disk space below which a node accepts no units. It is enough for a unit's directory and log. */
export const FREE_DISK_BYTES_MIN = 1024 * 1024
