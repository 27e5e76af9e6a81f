import { shape, type ShapeOf } from '../env/index.ts'
import { VOTERS_MAX } from '../replica/index.ts'
import { QUOTA_PERIODS, QUOTA_RESOURCES } from '../vo/index.ts'

/** The quota ledger's commands, queries and replies. Times are Unix milliseconds by the sender's clock. */

export const LEDGER_KIND = 'quota'

/**
 * How long a leased unit may run without a renewal from the ledger. A longer grant survives longer outages of the
 * ledger, but a dead worker then blocks its share of a quota for longer.
 */
export const GRANT_MS = 180_000
/** How long a unit may take to stop after its grant has run out, including the drift between two clocks. */
export const GRANT_STOP_MS = 20_000
/** The remaining core time that is granted in one piece. A shorter slice would not outlast a slow renewal. */
export const LAST_SLICE_MS = 15_000
/** The most accounts in one message, which keeps it within the size limit of a command. */
export const ACCOUNTS_COUNT_MAX = 100
/** The most sizes that a volume asks for at once. */
export const STORAGE_WANTS_MAX = 256
/** The most workers that a shortage names. */
export const HOLDERS_COUNT_MAX = 4
/** The most days of core time in one command. */
export const CARRIED_COUNT_MAX = 400

/** The ledger counts in whole numbers: cores, thousandths of a GPU, core-milliseconds and bytes. */
export const QUOTA_SCALES = { cores: 1, gpus: 1_000, coreHours: 3_600_000, storageBytes: 1 } as const

const number = shape.integer()
const maybe = shape.optional(number)
/** A time before the year 5000. */
const time = shape.integer(0, 9e13)
const key = shape.text(128)

/** A member, by id, or a group, as `@name`, with its limits in the units of `QUOTA_SCALES`. */
const account = shape.record({
  key,
  cores: maybe,
  gpus: maybe,
  coreHours: maybe,
  period: shape.oneOf(...QUOTA_PERIODS),
  storageBytes: maybe,
})
export type QuotaAccount = ShapeOf<typeof account>
const accounts = shape.list(account, ACCOUNTS_COUNT_MAX)

export const accountKeysShape = shape.list(key, ACCOUNTS_COUNT_MAX)
export const reservedShape = shape.record({ job: key, fromMs: time, untilMs: time })

/** A request to allocate cores and GPUs to a unit, or to renew its allocation. */
const claim = shape.record({
  id: key,
  accounts,
  cores: shape.integer(1, 2 ** 32),
  gpus: number,
  /** The number of units in the job, which share the last core-hours. */
  unitsCount: shape.integer(1),
  /** The unit's time limit. */
  limitMs: maybe,
  startedMs: shape.optional(time),
  reserved: shape.optional(reservedShape),
  /** Whether the unit stops by itself when its grant runs out, even if its daemon is dead. */
  isLeased: shape.boolean,
  /** Whether the unit already has its resources. It is then counted even if it does not fit. */
  isHeld: shape.boolean,
})
export type ComputeClaim = ShapeOf<typeof claim>

const release = shape.record({ id: key, startedMs: shape.optional(time), endedMs: time })
export type ComputeRelease = ShapeOf<typeof release>

export const ledgerCommand = shape.union({
  /** Adds core time that an earlier ledger had counted. */
  carry: shape.record({ days: shape.list(shape.record({ key, coreMs: number }), CARRIED_COUNT_MAX) }),
  /** Opens the ledger for use, under the name that the roster gives it. */
  create: shape.record({ name: key }),
  /** Frees expired allocations, and those of the `removed` nodes. */
  expire: shape.record({ wallMs: time, removed: shape.list(shape.peerId, ACCOUNTS_COUNT_MAX) }),
  /** Gives the sending worker a new epoch, which fences all its earlier commands. */
  register: shape.record({}),
  /** Releases, then claims. With `isComplete`, frees the sender's allocations that were not claimed in this epoch. */
  compute: shape.record({
    epoch: number,
    wallMs: time,
    releases: shape.list(release, ACCOUNTS_COUNT_MAX),
    claims: shape.list(claim, ACCOUNTS_COUNT_MAX),
    isComplete: shape.boolean,
  }),
  /** Sets a volume's allowance to `keptBytes`, or to the largest of `wantedBytes` that fits. */
  storage: shape.record({
    volume: key,
    /** The catalog leader's Raft term, and a counter within it. They fence earlier commands. */
    term: number,
    serial: number,
    /** A secret of the catalog's replicas. A removed volume has none, so the last listed `replicas` are accepted too. */
    proof: key,
    replicas: shape.list(shape.peerId, VOTERS_MAX),
    accounts,
    usedBytes: number,
    keptBytes: number,
    wantedBytes: shape.list(number, STORAGE_WANTS_MAX),
  }),
})
export type LedgerCommand = ShapeOf<typeof ledgerCommand>
export type LedgerCommandOf<Type> = Extract<LedgerCommand, { readonly type: Type }>

export const ledgerQuery = shape.union({
  /** Asks for the ledger's replicas, and whether the sender has allocations. */
  status: shape.record({}),
  /** Asks whether a claim would be granted. */
  check: shape.record({ claim, wallMs: time }),
  use: shape.record({ accounts, wallMs: time }),
})
export type LedgerQuery = ShapeOf<typeof ledgerQuery>

const shortage = shape.record({
  account: key,
  resource: shape.oneOf(...QUOTA_RESOURCES),
  limit: number,
  used: shape.real,
  wanted: shape.real,
  /** For cores and GPUs: when a reservation causes the shortage. For core-hours: the end of the period. */
  atMs: shape.optional(time),
  /** The workers with allocations that have been silent for longest. */
  holders: shape.optional(shape.list(shape.peerId, HOLDERS_COUNT_MAX)),
})
export type QuotaShortage = ShapeOf<typeof shortage>

const grant = shape.union({
  /** The unit must stop `runMs` after the request, unless it is renewed. A `shortage` has cut that time short. */
  granted: shape.record({ runMs: maybe, shortage: shape.optional(shortage) }),
  refused: shape.record({ shortage }),
})
export type ComputeGrant = ShapeOf<typeof grant>

const use = shape.record({
  cores: shape.real,
  gpus: shape.real,
  coreHours: shape.real,
  prepaid: shape.real,
  storageBytes: shape.real,
})
export type AccountUse = ShapeOf<typeof use>

export const ledgerReply = shape.union({
  done: shape.record({}),
  register: shape.record({ epoch: number }),
  compute: shape.record({ grants: shape.list(grant, ACCOUNTS_COUNT_MAX) }),
  storage: shape.record({
    grantedBytes: number,
    /** The account with the least space. Other volumes hold `otherBytes` of it, and do not use `spareBytes` of those. */
    tightest: shape.optional(
      shape.record({ account: key, limit: number, otherBytes: shape.real, spareBytes: shape.real }),
    ),
  }),
  status: shape.record({ replicas: shape.list(shape.peerId, VOTERS_MAX), hasAllocations: shape.boolean }),
  check: shape.record({ shortage: shape.optional(shortage) }),
  use: shape.record({ uses: shape.list(use, ACCOUNTS_COUNT_MAX) }),
})
export type LedgerReply = ShapeOf<typeof ledgerReply>
export type LedgerReplyOf<Type> = Extract<LedgerReply, { readonly type: Type }>
