import { shape, SortedTable, type PeerId, type ShapeOf } from '../../../overlay/index.ts'
import { Deadlines } from './deadlines.ts'

export const MOUNT_CHANGES_COUNT_MAX = 128
/** The number of inodes in one delegation, which bounds the names that a mount must remember. */
export const DELEGATED_COUNT_MAX = 65_536
/** The lease of a delegation, in group time. A crashed mount blocks its newest directories for this long. */
export const DELEGATION_MS = 10_000
/** The length of a read lease. A holder that goes to sleep delays writers for this long. */
export const READ_LEASE_MS = 2_000
/** How long a silent mount keeps its allowance, in group time. */
export const ALLOWANCE_MS = 30_000
/** How long a mount's report of the files that it has open for writing counts, and how many it can name. */
export const WRITING_MS = 60_000
export const WRITING_COUNT_MAX = 2_048

const number = shape.integer()

/** For each change, its error code, or else the number of the inode or draft that it made or removed (0 if none). */
export const outcomes = shape.list<number | string>(
  (value, path) => (typeof value === 'string' ? shape.text(64) : number)(value, path),
  MOUNT_CHANGES_COUNT_MAX,
)

const session = shape.record({
  /** The last batch, and its results in case it is sent again. */
  sequence: number,
  outcomes,
  touched: shape.list(number, 4 * MOUNT_CHANGES_COUNT_MAX),
})
export type MountSession = ShapeOf<typeof session>

const inodeRange = { from: number, until: number }
const reservation = shape.record(inodeRange)
const delegation = shape.record({ ...inodeRange, untilMs: shape.real, isRecalled: shape.boolean })
const allowance = shape.record({ bytes: number, untilMs: shape.real })
const readLease = shape.record({ serial: number, untilMs: shape.real })
const writing = shape.record({ by: number, inodes: shape.list(number, WRITING_COUNT_MAX), untilMs: shape.real })
const turn = shape.record({ mount: shape.text(256), untilMs: shape.real })

/** What a catalog remembers about mounts. The key of a mount is `node/member/number`. */
export class MountRows {
  readonly sessions = new SortedTable<MountSession>(session)
  /** The inode numbers that a mount may still use. They outlast its delegation, so that late changes can be saved. */
  readonly reserved = new SortedTable<ShapeOf<typeof reservation>>(reservation)
  readonly delegations = new SortedTable<ShapeOf<typeof delegation>>(delegation)
  /** Files that have no name but are still open, keyed by `mount/inode`. */
  readonly orphans = new SortedTable<number>(number)
  readonly expiries = new Deadlines()
  /** The quota that is set aside for unsaved writes, keyed by `allowanceKeyOf`. */
  readonly allowances = new SortedTable<ShapeOf<typeof allowance>>(allowance)
  /** The mount that appends to a file next, keyed by inode. */
  readonly turns = new SortedTable<ShapeOf<typeof turn>>(turn)
  /** It is not among `tables`, because a snapshot numbers its tables in the order in which they were added. */
  readonly readLeases = new SortedTable<ShapeOf<typeof readLease>>(readLease)
  /** The files that each mount has open for writing. It is not among `tables` either. */
  readonly writers = new SortedTable<ShapeOf<typeof writing>>(writing)

  get allowancesBytes(): number {
    return [...this.allowances.entriesFrom('')].reduce((sum, [, { bytes }]) => sum + bytes, 0)
  }

  get tables(): readonly SortedTable<any>[] {
    return [
      this.sessions,
      this.reserved,
      this.delegations,
      this.orphans,
      ...this.expiries.tables,
      this.allowances,
      this.turns,
    ]
  }
}

/** Returns the key of a mount's allowance. It omits the node, which the check of the owner's quota does not know. */
export function allowanceKeyOf({ by, mount }: { readonly by: PeerId; readonly mount: number }): string {
  return `${by}/${mount}`
}
