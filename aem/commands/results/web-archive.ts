import { posix } from 'node:path'
import { pipeline } from 'node:stream/promises'
import tar, { type Pack } from 'tar-stream'
import { z } from 'zod'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { readActionRequest, shortId } from '../../client/index.ts'
import { isSafeName } from '../../data/disk/index.ts'
import { type FileReader, FILES_PER_REQUEST_MAX, listResults, staysInside } from '../../data/results/index.ts'
import type { FileEntry, ResultEntry, ResultSource } from '../../data/results/index.ts'
import { forViewing } from '../arguments.ts'
import { findPlan } from './plan.ts'
import { resultSource } from './source.ts'
import { findRuns, listRuns, type RunEntry } from './web-listing.ts'

/** tar-stream stores times as seconds in 31 bits. */
const MTIME_MS_MAX = (2 ** 31 - 1) * 1_000

const requestSchema = z.object({ id: z.string().max(64) })

type Member<Entry extends ResultEntry = ResultEntry> = RunEntry & { readonly entry: Entry }
type SourceOf = (runId: string) => Pick<ResultSource, 'read'>

/** Streams all results of a job, or of an array and its reruns, as a tar archive, and warns of each one that it leaves out. */
export async function archiveForPage(context: CommandContext, request: Request): Promise<Response> {
  const { id } = await readActionRequest(request, requestSchema)
  const viewing = await forViewing(context)
  const plan = await findPlan(viewing, id)
  if (plan.folder?.isShared)
    throw new RoostError('CONFLICT', `job ${id} ran in place, so its files are in ${plan.folder.directory}`, {
      hint: 'read them from there',
    })
  const sourceOf = (runId: string): ResultSource => resultSource(viewing, runId)
  const listing = await listRuns(await findRuns(viewing, plan), (run) => listResults(sourceOf(run.id), run.units, {}))
  if (listing.failures[0] && listing.entries.length === 0) throw listing.failures[0].error
  const omissions = [...listing.omissions]
  const members: Member[] = []
  for (const listed of listing.entries) {
    const reason = reasonToOmit(listed.entry)
    if (reason !== undefined) omissions.push(`${listed.entry.name}: ${reason}`)
    else members.push({ ...listed, path: posix.join(shortId(plan.id), listed.path) })
  }
  for (const text of new Set(omissions)) context.output.progress(text, 'warning')
  return new Response(ReadableStream.from(packResults(sourceOf, members)))
}

function reasonToOmit(entry: ResultEntry): string | undefined {
  if (entry.type === 'skipped') return entry.reason
  if (!isSafeName(entry.name)) return 'it is not a valid file name'
  if (entry.type === 'link' && !staysInside(entry)) return "the link points outside the job's directory"
  if (entry.type === 'file' && entry.isOmitted) return 'it was too large for the backup, and its machine is unavailable'
  return undefined
}

/** Yields an archive, reading files only as fast as it is consumed. Throws if a file cannot be read in full. */
export async function* packResults(
  sourceOf: SourceOf,
  members: readonly Member[],
): AsyncGenerator<Uint8Array, void, void> {
  const pack = tar.pack()
  addAll(pack, sourceOf, members).catch((thrown: Error) => pack.destroy(thrown))
  yield* pack
}

async function addAll(pack: Pack, sourceOf: SourceOf, members: readonly Member[]): Promise<void> {
  for (const { entry, path } of members)
    if (entry.type === 'directory')
      await pipeline([], pack.entry({ type: 'directory', name: path, mode: entry.mode | 0o700 }))
  const files = members.filter((member): member is Member<FileEntry> => member.entry.type === 'file')
  for (const group of Map.groupBy(files, ({ runId, replica, unit }) => `${runId} ${replica} ${unit.node}`).values())
    for (let at = 0; at < group.length; at += FILES_PER_REQUEST_MAX)
      await addFiles(pack, sourceOf, group.slice(at, at + FILES_PER_REQUEST_MAX))
  // Links come last, so that no file is unpacked through one.
  for (const { entry, path } of members)
    if (entry.type === 'link') await pipeline([], pack.entry({ type: 'symlink', name: path, linkname: entry.target }))
  pack.finalize()
}

/** Adds files of one run that one node serves, with one request. */
async function addFiles(pack: Pack, sourceOf: SourceOf, batch: readonly Member<FileEntry>[]): Promise<void> {
  const [first] = batch
  if (!first) return
  const files = batch.map(({ unit: { unitId }, entry: { name, bytes } }) => ({ unitId, name, bytes }))
  const reader = sourceOf(first.runId).read({ node: first.unit.node, replica: first.replica, files })
  try {
    for (const { entry, path } of batch) {
      const mtime = new Date(Math.max(0, Math.min(entry.mtimeMs, MTIME_MS_MAX)))
      await pipeline(readWhole(reader, entry), pack.entry({ name: path, size: entry.bytes, mode: entry.mode, mtime }))
    }
  } finally {
    await reader.close()
  }
}

async function* readWhole(reader: FileReader, { name, bytes }: FileEntry): AsyncGenerator<Uint8Array, void, void> {
  let leftBytes = bytes
  for await (const chunk of reader.file(bytes)) {
    leftBytes -= chunk.length
    yield chunk
  }
  if (leftBytes > 0) throw new RoostError('TRANSFER_FAILED', `the job changed ${name} during the download`)
}
