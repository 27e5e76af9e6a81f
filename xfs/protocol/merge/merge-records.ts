import { shape, type MergeNote, type ShapeOf } from '../../../overlay/index.ts'
import { PATH_CHARS_MAX } from '../catalog/index.ts'

/** How many files a note names. */
const NAMED_COUNT_MAX = 5

const path = shape.text(PATH_CHARS_MAX)
const mergeRecord = shape.record({
  /** The set-aside replica, and the end of its log. */
  id: shape.text(128),
  lastIndex: shape.integer(),
  atMs: shape.integer(),
  mergedCount: shape.integer(),
  conflicts: shape.list(shape.record({ path, savedAs: path }), Infinity),
  refused: shape.list(shape.record({ path, reason: shape.text(2 * PATH_CHARS_MAX) }), Infinity),
  /** Descriptions of the other changes that were left out. */
  omitted: shape.optional(shape.list(shape.text(2 * PATH_CHARS_MAX), Infinity)),
  /** The snapshots that only the replica has. It is kept until someone discards it. */
  snapshots: shape.optional(shape.list(path, Infinity)),
  /** Whether only the replica has some earlier versions of files. It is then kept while the merge is reported. */
  hasEarlierVersions: shape.optional(shape.boolean),
})
/** What has come of merging a set-aside replica so far. */
export type MergeRecord = ShapeOf<typeof mergeRecord>

export const mergeRecordsShape = shape.record({ merges: shape.list(mergeRecord, Infinity) })
export type MergeRecords = ShapeOf<typeof mergeRecordsShape>

export function conflictsNote(volume: string, conflicts: MergeRecord['conflicts']): MergeNote {
  const names = listText(conflicts.map(({ savedAs }) => `${volume}:${savedAs}`))
  return {
    title: `volume ${volume}`,
    detail: `this machine's versions of files that had changed on both sides are saved as ${names}`,
    hint: 'compare each copy with the original, and delete or rename it',
  }
}

export function refusalNote(volume: string, refused: MergeRecord['refused']): MergeNote {
  const names = listText(refused.map(({ path: one, reason }) => `${volume}:${one} (${reason.replace(`${one}: `, '')})`))
  return unmergedNote(volume, names, `remove the cause and run \`roost fs merge ${volume}\``)
}

export function omissionNote(volume: string, omitted: readonly string[]): MergeNote {
  return {
    title: `volume ${volume}`,
    detail: `the merge of this machine's replica left out ${omitted.join('; ')}`,
    hint: 'make these changes again if you still want them',
  }
}

/** Explains why a replica whose files are merged is still kept. */
export function historyNote(volume: string, { snapshots = [] }: MergeRecord): MergeNote {
  const what =
    snapshots.length > 0
      ? `only this machine has the snapshots ${listText(snapshots)}`
      : 'this machine keeps the files that were deleted or overwritten on its side for a week'
  return {
    title: `volume ${volume}`,
    detail: `the files are merged, but ${what}`,
    hint: 'save them with `roost recover --export DIR`, or free their space with `roost recover --discard`',
  }
}

export function unmergedNote(volume: string, why: string, remedy: string): MergeNote {
  return {
    title: `volume ${volume}`,
    detail: `changes that only this machine has are not merged yet: ${why}`,
    hint: `${remedy}; or save them with \`roost recover --export DIR\`, then run \`roost recover --discard\``,
  }
}

function listText(items: readonly string[]): string {
  const more = items.length > NAMED_COUNT_MAX ? ` and ${items.length - NAMED_COUNT_MAX} more` : ''
  return items.slice(0, NAMED_COUNT_MAX).join(', ') + more
}
