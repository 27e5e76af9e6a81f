/** Every time that jobs are kept by, in one place, with what it trades. */

/** One request between nodes; a node writes to its disk before it answers. */
export const CALL_MS = 5_000

/** How long a node holds room for a gang that is being gathered: a few slow calls. Longer lets a dead controller block more. */
export const HOLD_MS = 15_000

/** How long a query for nodes may take. */
export const FIND_MS = 5_000

/** How long the nodes that one job has found are tried by the next of its kind. Longer searches less, and asks more that have changed. */
export const CANDIDATE_TTL_MS = 500

/** How long a node waits to tell that a unit has begun: of a short one it tells the end with it, which saves the controller a write. */
export const START_REPORT_DELAY_MS = 25

/** Between two writes of usage records: no job waits for them, and many cost little more than one. */
export const USAGE_GAP_MS = 100

/** Between attempts to place a job; also tried when nodes come or jobs end. Longer is calmer, and later. */
export const PLACE_BACKOFF = { firstMs: 250, lastMs: 10_000 } as const

/**
 * How often a job that waits in queues comes there again, and looks for other nodes. It is told when it has room; this is for what went wrong. Gangs
 * come more often: when their nodes will have room changes, and they have to agree. However many wait, a controller looks for nodes no more
 * often than every `LOOK_GAP_MS` because of them.
 */
export const QUEUE_REFRESH_MS = 600_000
export const GANG_QUEUE_REFRESH_MS = 30_000
export const LOOK_GAP_MS = 1_000

/** The same between two looks of jobs of one kind that can wait in no queue. */
export const SEEK_GAP_MS = 200

/**
 * Between looks for room at nodes in whose queues nobody of a controller stands: they have come or restarted, or all who waited there found room elsewhere.
 * One job looks for all of its kind; longer where nothing changes.
 */
export const LOOK_BACKOFF = { firstMs: 15_000, lastMs: 300_000 } as const

/** Between offers of the same room to one controller. The first is taken within moments; a gang's stand until its other nodes have room. */
export const OFFER_BACKOFF = { firstMs: 1_000, lastMs: 15_000 } as const

/** How long room is kept for a job that could take it and does not: its controller has other troubles, or lies. */
export const OFFER_MS_MAX = 60_000

/** How long room is kept for a controller that does not answer. After that its jobs are passed over, and it is asked again every so often. */
export const OFFER_SILENCE_MS = 15_000

/** How often a node looks whether time alone has made room for those who wait. */
export const QUEUE_LOOK_MS = 5_000

/** Between two looks of a node at whom it could make room for: many that come at once are one reason. */
export const PREEMPT_GAP_MS = 250

/** How long it holds that a node would make room, or a unit leave. It is said again with every look at the queue; one or two may be lost. */
export const PREEMPT_TTL_MS = 3 * QUEUE_LOOK_MS

/** Between attempts of a job that fails: one that can never succeed must not keep the grid busy with beginning anew. */
export const RETRY_BACKOFF = { firstMs: 1_000, lastMs: 60_000 } as const

/** A job that waits says so again, with what has changed, at most this often: its log must not grow with its patience. */
export const QUEUED_EVENT_GAP_MS = 60_000

/** How long a job leaves out a node that would not confirm it for a reason that stays: every such attempt is written down. */
export const AVOID_MS = 300_000

/** A unit that fails sooner says something of its node: most programs that run so long have found what they need. */
export const QUICK_FAILURE_MS = 10_000

/** How long a node is left out on which job after job has failed. Longer spoils fewer jobs, and wastes a node that was mended. */
export const BAD_NODE_MS = 600_000

/** Between repetitions of a request that must get through while its node may be away. */
export const REPEAT_BACKOFF = { firstMs: 250, lastMs: 10_000 } as const

/** How long a job waits to hear where its input is, while nodes are looked for. */
export const INPUT_PLACES_MS_MAX = 100

/** How long a unit that has done well waits for a volume to take its outputs: the nodes that keep it may all be restarted. */
export const PUBLISH_MS_MAX = 3_600_000

/** Between questions about a job that others come after while nobody can say how it stands: each may go to many nodes. */
export const SEEK_BACKOFF = { firstMs: 250, lastMs: 30_000 } as const

/** How often a controller reads the log of a unit that says nothing. Reports come by themselves; this is for what went wrong. */
export const FOLLOW_MS = 30_000

/** How long a node may be away before its units count as lost: a restart of the daemon fits in, a patient user does not wait. */
export const GRACE_MS = 10_000

/**
 * How long the units of a node run on without a word of their controller. Longer outlasts longer restarts of either, and lets a job whose node
 * is dead wait longer until it begins anew. Slurm waits 300 s (`SlurmdTimeout`).
 */
export const LEASE_MS = 45_000

/** Renewals that a lease has time for: two of them may be lost. */
export const LEASE_RENEWALS = 3

/** Between renewals where nobody has answered. */
export const LEASE_BACKOFF = { firstMs: 250, lastMs: 3_000 } as const

/**
 * The longest that something of a unit runs after its lease: that is looked at every 3 s; then the unit is told to end, killed 5 s later, and what
 * it has left behind within another 5 s.
 */
export const LEASE_STOP_MS = 15_000

/** How much faster or slower one machine's steady clock may be than another's. NTP slews by 0.05 % at most, quartz is better than that. */
export const LEASE_DRIFT_SHARE = 0.01

/** After a confirmation without a word to start, how often a node asks whether the unit is still wanted. */
export const CONFIRMED_ASK_MS = 5_000

/**
 * How long a confirmed unit waits for a controller that cannot be reached. Until then its cores are kept, as a gang that is
 * decided on must start whole; beyond it the controller is taken for gone.
 */
export const CONFIRMED_MS_MAX = 3_600_000

/** From the first polite signal to a kill, and between kills. */
export const KILL_AFTER_MS = 5_000

/** How long before a reservation begins those are ended who overstay in its room: they are gone by then, and its jobs are not turned away. */
export const EVICT_MS = 2 * KILL_AFTER_MS

/** How often a node looks after what is reserved of it, and asks whether it is still wanted. */
export const RESERVED_LOOK_MS = 60_000

/**
 * How long a node may be away before another one takes its place in a reservation. Its owner is told at once. Shorter is sooner whole again, longer lets a machine restart in
 * peace.
 */
export const REPLACE_MS = 60_000

/** How often a node is asked whether it has saved a unit: moments for a small sandbox, minutes for a large one. */
export const SAVE_BACKOFF = { firstMs: 100, lastMs: 5_000 } as const

/** How long a node that saves a unit may say nothing: a restart of its daemon fits in. */
export const SAVE_SILENCE_MS = 60_000

/** How often it is looked whether a program that writes its state has ended with that. */
export const WRITTEN_LOOK_MS = 100

/** How often a node with units that could go on elsewhere looks whether they are to, and after what time it says so again of one that is still there. */
export const MOVE_LOOK_MS = 2_000
export const MOVE_AGAIN_MS = 60_000

/** How long sandbox and output of a unit stay after its end: as long as its job is known. Shorter gives the disk back sooner. */
export const KEEP_MS = 30 * 24 * 3_600_000

/** How much longer they may stay, so that a node wakes once for all that ended within this time. */
export const EXPIRY_GAP_MS = 60_000

/** Between attempts to write to a store that fails. */
export const STORE_RETRY_MS = 1_000

/** Many changes among the nodes are one reason to try placing again. */
export const NODES_CHANGED_MS = 250
