import { z } from 'zod'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { listResults, unitLabel, type Listing, type ResultSource, type ResultUnit } from '../../data/results/index.ts'
import { readActionRequest } from '../../client/index.ts'
import { findPlan } from './plan.ts'
import { resultSource } from './source.ts'
import { staleItemsError } from './stale-items.ts'
import { findRuns, listRuns, type Runs } from './web-listing.ts'
import { forViewing } from '../arguments.ts'

/** The most entries that a page gets. The rest are only counted. */
const ENTRIES_SHOWN_MAX = 10_000

const OUTAGE = /_UNREACHABLE$|^CALL_TIMEOUT$|^CONNECTION_LOST$/

const requestSchema = z.object({ id: z.string().max(64), attempt: z.int().min(1).optional() })

/** A result file, with the fields that `POST /aem/jobs/{id}/results/file` needs. */
export interface ListedFile {
  readonly node: string
  readonly replica: string
  readonly unitId: string
  readonly name: string
  readonly bytes: number
  readonly mtimeMs: number
  /** A name such as `element 7`. */
  readonly unit: string
}

export interface ResultsReply {
  readonly files: readonly ListedFile[]
  /** What the list leaves out, and why. */
  readonly omissions: readonly string[]
  /** The machines whose results could not be listed, neither there nor from a backup. */
  readonly unlisted: readonly { readonly node: string; readonly isUnreachable: boolean }[]
}

type UnitFile = Omit<ListedFile, 'node' | 'unitId' | 'unit'> & { readonly unit: ResultUnit }

export async function listForPage(context: CommandContext, request: Request): Promise<ResultsReply> {
  const { id, attempt } = await readActionRequest(request, requestSchema)
  const viewing = await forViewing(context)
  const plan = await findPlan(viewing, id, attempt)
  const runs = attempt === undefined ? await findRuns(viewing, plan) : { plans: [plan], omissions: [] }
  const { files, omissions, failures } = await filesOf(viewing, runs)
  const stale = plan.isArray && plan.after?.length ? await staleItemsError(viewing, plan.id) : undefined
  if (stale) omissions.push(stale.message)
  return {
    files: files.map(({ unit, ...file }) => ({ ...file, node: unit.node, unitId: unit.unitId, unit: unitLabel(unit) })),
    omissions,
    unlisted: Array.from(
      Map.groupBy(failures, ({ unit }) => unit.node),
      ([node, some]) => ({ node, isUnreachable: some.some(({ error }) => OUTAGE.test(error.code)) }),
    ),
  }
}

interface FileListing extends Pick<Listing, 'failures'> {
  readonly files: UnitFile[]
  readonly omissions: string[]
}

/** Lists the files that a job or one run of a whole array wrote. */
export async function listFiles(context: CommandContext, id: string): Promise<FileListing> {
  return filesOf(context, { plans: [await findPlan(context, id)], omissions: [] })
}

async function filesOf(context: CommandContext, runs: Runs): Promise<FileListing> {
  const folder = runs.plans[0]?.folder
  if (folder?.isShared)
    return { files: [], failures: [], omissions: [`the job ran in place, so its files are in ${folder.directory}`] }
  let count = 0
  const bounded = (source: ResultSource): ResultSource => ({
    ...source,
    async *list(units) {
      for await (const line of source.list(units)) if (line.type !== 'entry' || ++count <= ENTRIES_SHOWN_MAX) yield line
    },
  })
  const listing = await listRuns(runs, ({ id, units }) => listResults(bounded(resultSource(context, id)), units, {}))
  const { entries, failures } = listing
  const omissions = [
    count > ENTRIES_SHOWN_MAX ? `${count - ENTRIES_SHOWN_MAX} more entries do not fit in the list` : [],
    listing.omissions,
  ].flat()
  const files: UnitFile[] = []
  for (const { unit, replica, entry } of entries) {
    const { name } = entry
    if (entry.type === 'skipped') omissions.push(name === '.' ? entry.reason : `${name}: ${entry.reason}`)
    if (entry.type === 'link') omissions.push(`${name} is a link to ${entry.target}`)
    if (entry.type !== 'file') continue
    const { bytes, mtimeMs, isOmitted } = entry
    if (isOmitted) omissions.push(`${name} was too large for the backup, and its machine is unavailable`)
    else files.push({ replica, name, bytes, mtimeMs, unit })
  }
  return { files, failures, omissions: [...new Set(omissions)] }
}
