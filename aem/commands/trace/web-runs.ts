import { z } from 'zod'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { readActionRequest } from '../../client/index.ts'
import type { Comparison, JobSummary } from '../../service/index.ts'
import { forViewing } from '../arguments.ts'
import { describeRuns, DESCRIBED_COUNT_MAX, type Runs } from '../own-runs.ts'
import { compareRuns } from './compare.ts'

const id = z.string().regex(/^\w{1,64}$/, 'expected the id of a job')
const runsSchema = z.object({ jobs: z.array(z.object({ id, name: z.string() })).max(DESCRIBED_COUNT_MAX) })
const diffSchema = z.object({ from: id, to: id })

export interface RunsReply {
  /** By id. A job that cannot be read is left out. */
  readonly runs: Readonly<Record<string, JobSummary['run']>>
}

/** Says what some of the user's jobs ran, and from where. */
export async function runsForPage(context: CommandContext, request: Request): Promise<RunsReply> {
  const { jobs } = await readActionRequest(request, runsSchema)
  const runs: Runs = new Map()
  await describeRuns(context, jobs, runs)
  return { runs: Object.fromEntries(runs) }
}

/** Compares two runs. A browser session must not read local files, so it cannot compare a run with a folder. */
export async function diffForPage(context: CommandContext, request: Request): Promise<Comparison> {
  const { from, to } = await readActionRequest(request, diffSchema)
  return compareRuns(await forViewing(context), [from, to], { patch: true })
}
