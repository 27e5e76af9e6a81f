import { createHash } from 'node:crypto'
import { posix } from 'node:path'
import { encode } from 'cborg'
import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { SEND_FOLDER_ACTION } from '../../data/folders/index.ts'
import { digestOf, singleFile, Journal, listResults } from '../../data/results/index.ts'
import {
  earlierJobFor,
  isInPlace,
  ITEMS_INPUT,
  parseElementId,
  submittedIdOf,
  withoutSecrets,
} from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { chunksOf, linesOf, readingHeaders, shortId, unitOutput } from '../../client/index.ts'
import { learnRerunsOf } from '../grid-runs.ts'
import { loadResultFiles } from '../results/index.ts'
import { partialRerunsOf, runsCompletedBy } from '../runs.ts'
import type { FileVersion, FileVersions } from './file-versions.ts'

/** Reads what the grid has recorded of a run's files. Each function throws if that is gone or out of reach. */

/** Stands for the list of an array's items among its inputs. */
export const ITEMS_NAME = '(items)'

/** Lists the files that a job was sent, with those that it got from earlier jobs. */
export async function inputsOf(context: CommandContext, job: Job): Promise<FileVersions> {
  const { stage } = job.description!
  if (isInPlace(stage)) throw new RoostError('RECORD_NOT_FOUND', 'it ran in place, so its files were not recorded')
  const files: FileVersions = stage.snapshot
    ? await snapshotOf(context, job.controller, stage.snapshot.sha256)
    : new Map()
  const id = submittedIdOf(job.id)
  for (const { name, sha256: content, bytes } of withoutSecrets(job.inputs ?? [])) {
    const read = async function* (): AsyncGenerator<Uint8Array, void, void> {
      const url = `http://roost/aem/jobs/${id}/inputs/${encodeURIComponent(name)}`
      yield* chunksOf(await context.fetch(url, { headers: await readingHeaders(context, id) })) ?? []
    }
    files.set(name === ITEMS_INPUT ? ITEMS_NAME : name, { content, bytes, ...(name !== ITEMS_INPUT && { read }) })
  }
  const journal = stage.results?.length && stage.directory ? new Journal(context.stateDir, stage.directory) : undefined
  const sentAtMs = journal?.uploadOf(stage.snapshot?.sha256 ?? '')?.knownUntil ?? 0
  const inherited = new Set<string>()
  for (const reference of stage.results ?? []) {
    const earlier = earlierJobFor(reference, parseElementId(job.id)?.element)
    if ((journal?.jobRecordOf(earlier)?.atMs ?? Infinity) <= sentAtMs) continue
    for (const [name, { version, base }] of await writtenBy(context, earlier)) {
      // The user's own edits take precedence.
      if (files.has(name) && !inherited.has(name) && files.get(name)?.content !== base) continue
      inherited.add(name)
      files.set(name, version)
    }
  }
  return files
}

/** Lists the files of a snapshot that the user has uploaded to a node. */
export async function snapshotOf(context: CommandContext, controller: string, sha256: string): Promise<FileVersions> {
  const statement = encode(await context.sign(SEND_FOLDER_ACTION, { controller, sha256, isForReading: true }))
  const request = async function* (query: string): AsyncGenerator<Uint8Array, void, void> {
    const body = encode({ statement, chunks: [] }) as Uint8Array<ArrayBuffer>
    const init = { method: 'POST', headers: { 'content-type': 'application/cbor' }, body }
    yield* chunksOf(await context.fetch(`http://roost/aem/folders/show${query}`, init)) ?? []
  }
  const files: FileVersions = new Map()
  for await (const line of linesOf(request(''))) {
    const { name, ...version } = JSON.parse(line) as FileVersion & { readonly name: string }
    files.set(name, { ...version, read: () => request(`?path=${encodeURIComponent(name)}`) })
  }
  return files
}

/** Lists what a job wrote or deleted, under the names that `get` gives them. */
export async function resultsOf(context: CommandContext, id: string): Promise<FileVersions> {
  return new Map([...(await writtenBy(context, id))].map(([name, { version }]) => [name, version]))
}

type Written = Map<string, { readonly version: FileVersion | undefined; readonly base: string | undefined }>

async function writtenBy(context: CommandContext, id: string): Promise<Written> {
  const { arrangeByItem, currentResultsOf, findPlan, resultSource, unitDirectory } = await loadResultFiles()
  const whole = await findPlan(context, id)
  if (whole.folder?.isShared)
    throw new RoostError('RECORD_NOT_FOUND', 'it ran in place, so its files were not recorded')
  if (whole.isArray) await learnRerunsOf(context, [id])
  const written: Written = new Map()
  for (const run of [...runsCompletedBy(context, id), id, ...partialRerunsOf(context, id)]) {
    const { plan } = await currentResultsOf(context, run === id ? whole : await findPlan(context, run))
    if (!plan.hasEnded)
      context.output.progress(`job ${shortId(run)} has not ended, so its results may change`, 'warning')
    const own = resultSource(context, run)
    const listed = await listResults(own, plan.units, { hashes: true })
    if (listed.failures[0]) throw listed.failures[0].error
    const { listing = listed, source = own } = (plan.folder && (await arrangeByItem(context, plan, listed, {}))) ?? {}
    for (const { entry, unit, replica } of listing.entries) {
      const name = posix.join(plan.folder ? '' : unitDirectory(plan, unit), entry.name)
      const base = entry.base?.content
      if (entry.type === 'deleted' && entry.base && !written.has(name)) written.set(name, { version: undefined, base })
      if (entry.type === 'link') written.set(name, { version: { content: digestOf(entry)! }, base })
      if (entry.type !== 'file') continue
      const { sha256: content, bytes, mode } = entry
      if (content === undefined) throw new RoostError('RESULTS_UNAVAILABLE', `${name} is only on a machine that is off`)
      const request = { node: unit.node, replica, files: [{ unitId: unit.unitId, name: entry.name, bytes }] }
      const read = (): AsyncIterable<Uint8Array> => singleFile(source.read(request), bytes)
      written.set(name, { version: { content, bytes, mode, read }, base })
    }
  }
  return written
}

/** Describes the standard output of a job that has one unit, if that has started. */
export async function stdoutOf(context: CommandContext, { id, array, units }: Job): Promise<FileVersion | undefined> {
  if (array || units.length !== 1 || units[0]!.unitId === undefined) return undefined
  const read = (): AsyncIterable<Uint8Array> =>
    unitOutput(context, { id, index: 0 }, { stream: 'stdout', follow: false })
  const hash = createHash('sha256')
  let bytes = 0
  for await (const chunk of read()) {
    hash.update(chunk)
    bytes += chunk.length
  }
  return { content: hash.digest('hex'), bytes, read }
}
