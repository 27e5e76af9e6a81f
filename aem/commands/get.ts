import { randomUUID } from 'node:crypto'
import { createWriteStream } from 'node:fs'
import { mkdir, rename, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { ReadableStream as WebStream } from 'node:stream/web'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { diskError, isSafeName } from '../disk/index.ts'
import type { Job, OutputFiles } from '../service/index.ts'
import { ask, findJob } from './daemon.ts'
import { placedOf } from './elements.ts'
import { readingHeaders } from './reading.ts'

export interface GetOptions {
  readonly unit?: number
  readonly attempt?: number
  readonly to: string
  readonly force?: true
}

/**
 * `roost get JOB [NAME...]`: output files into a directory; with several units each into a directory named by its index, and in an array
 * each element into one named by its own.
 * A file that is there already is not written over.
 */
export async function get(
  context: CommandContext,
  name: string,
  names: readonly string[],
  options: GetOptions,
): Promise<void> {
  if (Number.isNaN(options.unit)) throw new RoostError('USAGE', '--unit is a whole number')
  if (Number.isNaN(options.attempt)) throw new RoostError('USAGE', '--attempt is a whole number')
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
    const listing = await ask<OutputFiles>(context, `${unitPath}${query}`, { headers })
    const listed = listing.files.map((file) => file.name)
    if (!listing.isWhole && names.length === 0)
      failures.push(`unit ${index} of job ${id} has more than ${listed.length} files; fetch the others by name`)
    for (const { name: entry, reason, isError } of listing.skipped ?? []) {
      if (names.length > 0 && !names.includes(entry)) continue
      const message = `skipped ${JSON.stringify(join(directory, entry))}: ${reason}`
      context.output.progress(message)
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
      hint: 'only files that `stage: { out: [...] }` of the job names can be fetched',
    })
  if (fetched.length === 0) context.output.progress('the job has no output files')
  else if (names.length === 0)
    reportUnwritten(context, await ask<Job>(context, `/jobs/${job.id}`, { headers }), [...fetched, ...skipped])
  context.output.document({ files: fetched, ...(skipped.length > 0 && { skipped }) })
}

/** Warns about plain names in `stage.out` that no unit has written. */
function reportUnwritten({ output }: CommandContext, job: Job, found: readonly { readonly name: string }[]): void {
  const names = new Set(found.map(({ name }) => name))
  for (const name of job.description?.stage.out ?? [])
    if (!/[*?[{\\]/.test(name) && !names.has(name)) output.progress(`output file ${JSON.stringify(name)} was not found`)
}

interface UnitPlace {
  readonly id: string
  readonly index: number
  readonly element: number | undefined
  /** Where its files go. */
  readonly directory: string
}

/** Every unit that is wanted. One that never had a node has left nothing, which is no failure among elements of an array, or where it never joined. */
async function* unitsOf(context: CommandContext, job: Job, { unit, to }: GetOptions): AsyncGenerator<UnitPlace, void> {
  for await (const { job: placed, element } of placedOf(context, job)) {
    const isSeveral = placed.units.length > 1 && unit === undefined
    for (const { index, unitId, isGivenBack } of placed.units) {
      const isNothing = unitId === undefined && (element !== undefined || isGivenBack)
      if ((unit !== undefined && unit !== index) || isNothing) continue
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
  if (!isSafeName(name)) throw new RoostError('MESSAGE_MALFORMED', `${JSON.stringify(name)} is no name for a file`)
  const path = join(directory, name)
  const response = await context.fetch(`http://roost/aem${source}`, { headers })
  // Replace by renaming: this never writes through a link, and a failed download leaves the old file intact.
  const target = options.force ? join(dirname(path), `.roost-${randomUUID()}`) : path
  let isMade = false
  try {
    await mkdir(dirname(path), { recursive: true })
    const file = createWriteStream(target, { flags: 'wx' }).once('open', () => (isMade = true))
    await pipeline(Readable.fromWeb(response.body as WebStream), file)
    if (target !== path) await rename(target, path)
    return path
  } catch (thrown) {
    // Half a file looks like a whole one.
    if (isMade) await rm(target, { force: true })
    if ((thrown as NodeJS.ErrnoException).code === 'EEXIST')
      throw new RoostError('CONFLICT', `${path} is there already`, { cause: thrown, hint: '--force writes over it' })
    throw diskError(thrown, `${path} could not be written`, 'DIRECTORY_UNWRITABLE')
  }
}
