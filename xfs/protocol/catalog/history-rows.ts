import { shape, SortedTable, type ShapeOf } from '../../../overlay/index.ts'
import { memberRights } from './access.ts'
import { groupName } from './member-groups.ts'
import { PATH_BYTES_MAX } from './path.ts'

/** `rescan` stands for any change that is too deep below its path to be recorded. */
export const CHANGE_KINDS = ['create', 'write', 'metadata', 'rename', 'remove', 'rescan'] as const
/** Bounds the size of a row. Nested directories with the same permissions count once. */
export const GUARDS_COUNT_MAX = 32

const number = shape.integer()

/** The permissions of a directory that is closed to some members. The root has depth 0. */
const guard = shape.record({
  depth: number,
  owner: number,
  mode: number,
  group: shape.optional(groupName),
  members: shape.optional(memberRights),
})
export type Guard = ShapeOf<typeof guard>

const locationFields = { path: shape.text(PATH_BYTES_MAX), guards: shape.optional(shape.list(guard, GUARDS_COUNT_MAX)) }
const location = shape.record(locationFields)
/** A path, with the permissions that protected it at the time. Its directories may be gone when it is read. */
export type Location = ShapeOf<typeof location>

const change = shape.record({
  ...locationFields,
  kind: shape.oneOf(...CHANGE_KINDS),
  from: shape.optional(location),
  type: shape.oneOf('file', 'directory', 'link'),
  atMs: number,
})
export type Change = ShapeOf<typeof change>

/** The `remover` of a file that a program has created and removed without looking for it, such as a journal or a lock. */
export const REMOVED_BY_CREATOR = 0

/** How an entry came into the trash. Recorded from format 6 on. */
export interface TrashCause {
  /** Identifies the process or command that removed the entry. */
  readonly remover?: number | undefined
  /** The inode that has taken its place. */
  readonly successor?: number | undefined
}

/** An entry of the trash. It owns the map of its inode. */
export interface TrashRow<Inode> extends Location, TrashCause {
  readonly number: number
  readonly inode: Inode
  readonly reason: 'removed' | 'overwritten'
  readonly atMs: number
  readonly groupMs: number
  /** The inode of its directory, from format 6 on. */
  readonly directory?: number
  /** The member who removed or overwrote it, from format 8 on. */
  readonly by?: number
  /** Set once a store has given up its copy for lack of space. Repair then keeps only the remaining copies. */
  readonly isThinned?: boolean
}

/** The tables of the trash and the change log; see history/. */
export class HistoryRows<Inode> {
  /** Keyed by `idKey`, so the oldest comes first. */
  readonly trash: SortedTable<TrashRow<Inode>>
  /** The ids of the trash, by path and then newest first. */
  readonly trashByPath = new SortedTable<number>(number)
  /** Keyed by `idKey`. */
  readonly changes = new SortedTable<Change>(change)
  /** Single numbers, by name. */
  readonly marks = new SortedTable<number>(number)

  constructor(inode: shape.Shape<Inode>) {
    const reason = shape.oneOf('removed', 'overwritten')
    const optional = shape.optional(number)
    const later = {
      directory: optional,
      by: optional,
      remover: optional,
      successor: optional,
      isThinned: shape.optional(shape.boolean),
    }
    this.trash = new SortedTable<TrashRow<Inode>>(
      shape.record({
        ...locationFields,
        number,
        inode,
        reason,
        atMs: number,
        groupMs: number,
        ...later,
      }) as shape.Shape<TrashRow<Inode>>,
    )
  }

  get tables(): readonly SortedTable<any>[] {
    return [this.trash, this.trashByPath, this.changes, this.marks]
  }
}

export function idKey(id: number): string {
  return String(id).padStart(16, '0')
}
