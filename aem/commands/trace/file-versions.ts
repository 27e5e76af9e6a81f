import { isUtf8 } from 'node:buffer'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { asRoostError } from '../../../overlay/index.ts'
import { chunkingOf } from '../../data/folders/index.ts'
import type { FileChange } from '../../service/index.ts'

/** The limits on a patch: the size of each version, and the lines that differ. */
const PATCH_BYTES_MAX = 1024 ** 2
const EDITS_COUNT_MAX = 2_000

export interface FileVersion {
  /** A SHA-256, a `contentIdOf` or a `linkDigest`. */
  readonly content: string
  /** Absent for a link. */
  readonly bytes?: number | undefined
  readonly mode?: number | undefined
  read?(): AsyncIterable<Uint8Array> | Iterable<Uint8Array>
}

/** Versions by path. Undefined stands for a file that was deleted. */
export type FileVersions = Map<string, FileVersion | undefined>

/** Returns how a file has changed, if it has. */
export function changeOf(from: FileVersion | undefined, to: FileVersion | undefined): FileChange['change'] | undefined {
  if (!from || !to) return from ? 'removed' : to && 'added'
  const isExecutableOnce = from.mode !== undefined && to.mode !== undefined && ((from.mode ^ to.mode) & 0o100) !== 0
  if (from.content === to.content) return isExecutableOnce ? 'mode' : undefined
  // Hashes of different kinds say nothing about each other.
  return from.bytes === to.bytes && chunkingOf(from.content) !== chunkingOf(to.content) ? 'unknown' : 'changed'
}

export interface Pair {
  readonly name: string
  readonly from: FileVersion | undefined
  readonly to: FileVersion | undefined
}

/** Lists the pairs that differ, by name. A patch that cannot be made adds to `omissions`. */
export async function changesOf(
  pairs: readonly Pair[],
  withPatches = false,
  omissions: string[] = [],
): Promise<FileChange[]> {
  const changes: FileChange[] = []
  for (const pair of pairs.toSorted((one, other) => (one.name < other.name ? -1 : 1))) {
    const { name, from, to } = pair
    const change = changeOf(from, to)
    if (!change) continue
    const patch =
      withPatches && change === 'changed'
        ? await patchOf(pair).catch((thrown: unknown) => {
            omissions.push(`cannot show the lines of ${name}: ${asRoostError(thrown).message}`)
          })
        : undefined
    changes.push({ name, change, fromBytes: from?.bytes, toBytes: to?.bytes, ...(patch && { patch }) })
  }
  return changes
}

/** Returns the hunks of a unified diff, if both versions are small texts that have much in common. */
async function patchOf({ from, to }: Pair): Promise<string | undefined> {
  const [before, after] = await Promise.all([textOf(from), textOf(to)])
  if (before === undefined || after === undefined) return undefined
  const { createPatch, OMIT_HEADERS } = await import('diff')
  const options = { maxEditLength: EDITS_COUNT_MAX, headerOptions: OMIT_HEADERS, context: 2 }
  return createPatch('', before, after, undefined, undefined, options)
}

async function textOf(version: FileVersion | undefined): Promise<string | undefined> {
  if (!version?.read || (version.bytes ?? Infinity) > PATCH_BYTES_MAX) return undefined
  const bytes = await buffer(Readable.from(version.read()))
  return isUtf8(bytes) && !bytes.includes(0) ? bytes.toString() : undefined
}
