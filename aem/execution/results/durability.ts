import { lstatSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Flusher } from '../../../lib/common/disk/index.ts'
import { isScratch } from '../../data/disk/index.ts'
import { parentOf } from '../../data/folders/index.ts'
import type { ResultEntries } from '../../data/results/index.ts'
import { OUTPUT_STREAMS, type UnitOrder } from '../../protocol/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { FLUSHED, isFlushed, mayBeTruncated } from './damage.ts'
import { SandboxResults } from './sandbox-results.ts'
import { scratchPathOf } from './scratch.ts'

/** The files in a unit's directory that readers of its logs and results need. */
const RECORDS: readonly string[] = [
  'order',
  'takeover',
  'confinement',
  'folder-path',
  'mounts',
  'exit',
  'verdict',
  'results',
  'removed-directories',
  ...OUTPUT_STREAMS.flatMap((stream) => [stream, `${stream}.from`]),
]

/**
 * Makes the results and logs of an ended and sealed unit durable, with the records that lead to them, and then marks it
 * as flushed. A unit that wrote nothing is only marked. Caches are left out, unless `stage.out` names their files.
 */
export async function flushUnit(order: UnitOrder, directory: UnitDirectory, flusher: Flusher): Promise<void> {
  // A flush cannot bring back what a restart of the machine has lost.
  if (isFlushed(directory) || mayBeTruncated(directory)) return
  const entries = await new SandboxResults(order, directory).entries()
  const isBlank = entries.length === 0 && OUTPUT_STREAMS.every((stream) => directory.isEmpty(stream))
  if (!isBlank) await flusher.flush({ [Symbol.iterator]: () => pathsOf(order, directory, entries) })
  // If the marker is lost, the unit is only trusted less.
  writeFileSync(join(directory.path, FLUSHED), '', { mode: 0o600 })
}

/** Yields the paths to flush. Links and empty records need only their directories. */
function* pathsOf(order: UnitOrder, directory: UnitDirectory, entries: ResultEntries): Generator<string, void, void> {
  const { path, work, tmp, sandboxParents } = directory
  yield* [dirname(path), path]
  // The sandbox of a unit that exits for a checkpoint is captured afterwards, with its baseline.
  for (const name of order.checkpoint ? [...RECORDS, 'baseline', 'baseline-amendments', 'baseline-inherited'] : RECORDS)
    if (lstatSync(join(path, name), { throwIfNoEntry: false })?.size) yield join(path, name)
  if (entries.length === 0) return
  yield* [...sandboxParents, work]
  for (const { type, name } of entries) {
    if (type === 'skipped' || type === 'cache') continue
    const [root, inside] = isScratch(name) ? [tmp, scratchPathOf(name) ?? ''] : [work, name]
    if (root === tmp) yield tmp
    if (type === 'file') yield join(root, inside)
    for (let parent = parentOf(inside); parent !== ''; parent = parentOf(parent)) yield join(root, parent)
  }
}
