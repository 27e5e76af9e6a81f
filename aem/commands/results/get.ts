import { randomUUID } from 'node:crypto'
import { createWriteStream } from 'node:fs'
import { mkdir, rename, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { ReadableStream as WebStream } from 'node:stream/web'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { diskError, isSafeName, missingOutputs } from '../../disk/index.ts'
import type { Job, OutputFiles } from '../../service/index.ts'
import { findJob, placedOf, readingHeaders, requestJson } from '../client/index.ts'

export interface GetOptions {
  readonly unit?: number
  readonly attempt?: number
  readonly to: string
  readonly force?: true
}

/**
 * `roost get JOB [NAME...]`: downloads output files. Each array element, and each unit if there are several, gets a
 * subdirectory named after its index. Existing files are only overwritten with `--force`.
 */
export async function get(
  context: CommandContext,
  name: string,
  names: readonly string[],
  options: GetOptions,
): Promise<void> {
  if (Number.isNaN(options.unit)) throw new RoostError('USAGE', '--unit must be a whole number')
  if (Number.isNaN(options.attempt)) throw new RoostError('USAGE', '--attempt must be a whole number')
  const query = options.attempt === undefined ? '' : `?attempt=${options.attempt}`
  const job = await findJob(context, name)
  const headers = await readingHeaders(context, job.id)
  const fetched: { element?: number; unit: number; name: string; bytes: number; path: string }[] = []
  const wanted = new Set(names)
  const failures: string[] = []
  const skipped: { element?: number; unit: number; name: string; reason: string }[] = []
  for await (const { id, index, element, directory } of unitsOf(context, job, options)) {
    const unitPath = `/jobs/${id}/units/${index}/files`
    const unit = { ...(element !== undefined && { element }), unit: index }
    const listing = await requestJson<OutputFiles>(context, `${unitPath}${query}`, { headers })
    const listed = listing.files.map((file) => file.name)
    if (!listing.isWhole && names.length === 0)
      failures.push(`unit ${index} of job ${id} has more than ${listed.length} files; fetch the others by name`)
    for (const { name: entry, reason, isError } of listing.skipped ?? []) {
      if (names.length > 0 && !names.includes(entry)) continue
      const message = `skipped ${JSON.stringify(join(directory, entry))}: ${reason}`
      context.output.progress(message, 'warning')
      skipped.push({ ...unit, name: entry, reason })
      if (isError) failures.push(message)
    }
    for (const file of new Set([...listed, ...(listing.isWhole ? [] : names)])) {
      if (names.length > 0 && !names.includes(file)) continue
      const source = `${unitPath}/${encodeURIComponent(file)}${query}`
      const path = await fetchFile(context, source, { directory, name: file, options, headers }).catch(
        (thrown: unknown) => {
          // A name that a truncated listing lacks may belong to another unit.
          if (listed.includes(file) || asRoostError(thrown).code !== 'RECORD_NOT_FOUND') throw thrown
        },
      )
      if (path === undefined) continue
      wanted.delete(file)
      context.output.line(path)
      fetched.push({ ...unit, name: file, bytes: (await stat(path)).size, path })
    }
  }
  if (failures.length > 0)
    throw new RoostError('TRANSFER_FAILED', `not all output files were fetched: ${failures[0]}`, {
      hint: 'the remaining files are still in the sandbox; have the job pack such output into one archive',
      data: { files: fetched, skipped },
    })
  const [missing] = wanted
  if (missing !== undefined)
    throw new RoostError('RECORD_NOT_FOUND', `no unit has an output file ${JSON.stringify(missing)}`, {
      hint: "only files listed in the job's `stage: { out: [...] }` can be fetched",
    })
  if (fetched.length === 0) context.output.progress('the job has no output files')
  if (names.length === 0)
    reportUnwritten(context, await requestJson<Job>(context, `/jobs/${job.id}`, { headers }), [...fetched, ...skipped])
  context.output.document({ files: fetched, ...(skipped.length > 0 && { skipped }) })
}

/** Warns about plain names in `stage.out` that no unit has written. */
function reportUnwritten({ output }: CommandContext, job: Job, found: readonly { readonly name: string }[]): void {
  for (const name of missingOutputs(job.description?.stage.out ?? [], found))
    output.progress(`output file ${JSON.stringify(name)} was not found`, 'warning')
}

interface UnitLocation {
  readonly id: string
  readonly index: number
  readonly element: number | undefined
  /** The local directory for the unit's files. */
  readonly directory: string
}

/**
 * Yields the selected units. Skips a unit that was never placed if it belongs to an array or was released before it
 * joined the job.
 */
async function* unitsOf(
  context: CommandContext,
  job: Job,
  { unit, to }: GetOptions,
): AsyncGenerator<UnitLocation, void> {
  for await (const { job: placed, element } of placedOf(context, job)) {
    const isSeveral = placed.units.length > 1 && unit === undefined
    for (const { index, unitId, isGivenBack } of placed.units) {
      const wasNeverPlaced = unitId === undefined && (element !== undefined || isGivenBack)
      if ((unit !== undefined && unit !== index) || wasNeverPlaced) continue
      const parts = [...(element === undefined ? [] : [String(element)]), ...(isSeveral ? [String(index)] : [])]
      yield { id: placed.id, index, element, directory: join(to, ...parts) }
    }
  }
}

interface FetchOptions {
  readonly directory: string
  readonly name: string
  readonly options: GetOptions
  readonly headers: Readonly<Record<string, string>>
}

async function fetchFile(
  context: CommandContext,
  source: string,
  { directory, name, options, headers }: FetchOptions,
): Promise<string> {
  // The name comes from another machine.
  if (!isSafeName(name)) throw new RoostError('MESSAGE_MALFORMED', `${JSON.stringify(name)} is not a valid file name`)
  const path = join(directory, name)
  const response = await context.fetch(`http://roost/aem${source}`, { headers })
  // Replace by renaming: this never writes through a link, and a failed download leaves the old file intact.
  const target = options.force ? join(dirname(path), `.roost-${randomUUID()}`) : path
  let isCreated = false
  try {
    await mkdir(dirname(path), { recursive: true })
    const file = createWriteStream(target, { flags: 'wx' }).once('open', () => (isCreated = true))
    await pipeline(Readable.fromWeb(response.body as WebStream), file)
    if (target !== path) await rename(target, path)
    return path
  } catch (thrown) {
    // Remove the partial file, which could be mistaken for a complete one.
    if (isCreated) await rm(target, { force: true })
    if ((thrown as NodeJS.ErrnoException).code === 'EEXIST')
      throw new RoostError('CONFLICT', `${path} already exists`, { cause: thrown, hint: 'use --force to overwrite it' })
    throw diskError(thrown, `${path} could not be written`, 'DIRECTORY_UNWRITABLE')
  }
}
