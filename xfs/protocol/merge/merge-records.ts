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
