import { shape, type PeerId, type Shape } from '../../../overlay/index.ts'
import type { UnitId } from '../../protocol/index.ts'

/** The most files, links and directories that are listed for one unit. */
export const ENTRIES_COUNT_MAX = 200_000

/** What a unit started with under a name. */
export interface Base {
  readonly bytes: number
  readonly mtimeMs: number
  /** See `contentIdOf`. Absent for a file that came neither with the folder nor from an earlier job, and in lists of 0.4. */
  readonly content?: string
  readonly mode?: number
  /** Set if the input was a symbolic link. */
  readonly target?: string
}

interface Named {
  /** The path in the sandbox. */
  readonly name: string
  /** Absent if the unit created the entry. */
  readonly base?: Base
  /** Whether the entry is listed because it matches `stage.out`, rather than because the unit wrote it. */
  readonly isDeclared?: boolean
  /** The path in the sandbox, if `ItemLayout` has given the entry another name. It is never sent or stored. */
  readonly writtenAs?: string
}

export interface FileEntry extends Named {
  readonly type: 'file'
  readonly bytes: number
  readonly mode: number
  readonly mtimeMs: number
  /** Set if `mtimeMs` is from the worker's clock, and not one that a program such as tar has restored. */
  readonly hasWorkerTime?: boolean
  readonly sha256?: string
  /** Set in a backup that had no room for the contents. */
  readonly isOmitted?: boolean
}

export interface LinkEntry extends Named {
  readonly type: 'link'
  readonly target: string
}

/** One change that a unit made to its sandbox. A `cache` is a directory that is fetched only by name. */
export type ResultEntry =
  | FileEntry
  | LinkEntry
  | (Named & { readonly type: 'directory'; readonly mode: number })
  | (Named & { readonly type: 'deleted' | 'cache' })
  | (Named & { readonly type: 'skipped'; readonly reason: string; readonly isError: boolean })

/** Chooses among a unit's results. With neither `paths` nor `outputs`, it selects all of them. */
export interface Selection {
  /** Files, directories and patterns. */
  readonly paths?: readonly string[] | undefined
  /** The job's `stage.out`, to select only the files that it declares. */
  readonly outputs?: readonly string[] | undefined
  /** Adds each file's SHA-256. */
  readonly hashes?: boolean | undefined
}

/** A line of a listing. Each unit's entries are followed by `end`, which names the node that has them, or by `error`. */
export type ListLine = { readonly unitId: UnitId } & (
  | { readonly type: 'entry'; readonly entry: ResultEntry; readonly matched?: readonly string[] }
  | {
      readonly type: 'end'
      readonly replica: PeerId
      /** The error of the unit's own node, if it is up and has deleted the files. */
      readonly absence?: unknown
    }
  | { readonly type: 'error'; readonly error: unknown }
)

const text = shape.text(4_096)
const flag = shape.optional(shape.boolean)
const mode = shape.integer(0, 0o777)
const stamp = { bytes: shape.integer(), mtimeMs: shape.real }
const named = {
  name: text,
  base: shape.optional(
    shape.record({
      ...stamp,
      content: shape.optional(shape.text(80)),
      mode: shape.optional(mode),
      target: shape.optional(text),
    }),
  ),
  isDeclared: flag,
}

export const resultEntry: Shape<ResultEntry> = shape.union({
  file: shape.record({
    ...named,
    ...stamp,
    mode,
    sha256: shape.optional(shape.text(64)),
    isOmitted: flag,
    hasWorkerTime: flag,
  }),
  link: shape.record({ ...named, target: text }),
  directory: shape.record({ ...named, mode }),
  deleted: shape.record(named),
  cache: shape.record(named),
  skipped: shape.record({ ...named, reason: text, isError: shape.boolean }),
})

/** Validates a line from another node. */
export const listLine: Shape<ListLine> = shape.union({
  entry: shape.record({ unitId: text, entry: resultEntry }),
  end: shape.record({ unitId: text, replica: shape.peerId }),
  error: shape.record({ unitId: text, error: (value: unknown): object => Object(value) as object }),
})
