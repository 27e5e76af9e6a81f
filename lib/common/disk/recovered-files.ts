import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { asRoostError, shape, type ShapeOf } from '../../../overlay/index.ts'
import { StateFile } from './state-file.ts'

/** A recovered file holds writes that a volume did not take. `NAME.json` describes the bytes in `NAME.recovered`. */

/** The directory of recovered files, in a user's state directory and in a daemon's data directory. */
export const RECOVERED_DIRECTORY = 'recovered'
export const RECOVERED_SUFFIX = '.recovered'

const text = shape.text(65_536)
const ranges = shape.list(shape.record({ from: shape.integer(), until: shape.integer() }), 2 ** 24)
const description = shape.record({
  volume: text,
  path: text,
  reason: text,
  atMs: shape.integer(),
  /** Whether the bytes belong at the end of the volume's file. Otherwise they have the same offsets in both. */
  isAppend: shape.boolean,
  ranges,
  /** What was written, but could not be read back from the stores. */
  missing: ranges,
})
export type RecoveredDescription = ShapeOf<typeof description>

export interface RecoveredEntry {
  readonly file: string
  /** Where its bytes belong, and why they are not there. */
  readonly detail: string
}

export function descriptionFileOf(file: string): StateFile<RecoveredDescription> {
  return new StateFile({
    path: `${file.slice(0, -RECOVERED_SUFFIX.length)}.json`,
    version: 1,
    parse: (value) => description(value, 'description'),
    onDamage: { type: 'refuse', remedy: `look at ${file}, and then delete both` },
  })
}

/** Lists the recovered files of these state or data directories. */
export function listRecovered(parents: readonly (string | undefined)[]): RecoveredEntry[] {
  return [...new Set(parents)]
    .flatMap((parent) => (parent ? filesIn(join(parent, RECOVERED_DIRECTORY)) : []))
    .map((file) => ({ file, detail: detailOf(file) }))
}

function filesIn(directory: string): string[] {
  try {
    return readdirSync(directory).flatMap((name) => (name.endsWith(RECOVERED_SUFFIX) ? join(directory, name) : []))
  } catch {
    // Nothing has been recovered, or the daemon is another user's.
    return []
  }
}

function detailOf(file: string): string {
  try {
    const found = descriptionFileOf(file).read()
    if (!found) return 'unsaved writes to a volume, perhaps incomplete'
    const { volume, path, reason, isAppend, missing } = found
    return `${missing.length > 0 ? 'some of the ' : ''}unsaved ${isAppend ? 'appends' : 'writes'} to ${volume}:${path} (${reason})`
  } catch (thrown) {
    return `unsaved writes to a volume (${asRoostError(thrown).message})`
  }
}
