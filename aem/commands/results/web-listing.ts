import { posix } from 'node:path'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { asRoostError } from '../../../overlay/index.ts'
import { shortId } from '../../client/index.ts'
import { cachesIn, unitLabel, type ListedEntry, type Listing } from '../../data/results/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { learnRerunsOf } from '../grid-runs.ts'
import { runsOfArray } from '../runs.ts'
import { findPlan, missingUnitsError, unitDirectory } from './plan.ts'
import { currentResultsOf, withNewestElements } from './repeated-elements.ts'

/** A result, its run, and its path among the results of all units. */
export type RunEntry = ListedEntry & { readonly runId: string; readonly path: string }

export interface RunsListing extends Pick<Listing, 'failures'> {
  readonly entries: readonly RunEntry[]
  /** What could not be listed, and why. */
  readonly omissions: readonly string[]
}

export interface Runs {
  /** Oldest first, each with the units whose results still count. */
  readonly plans: readonly ResultPlan[]
  readonly omissions: readonly string[]
}

/** Finds the runs that make up a job's results, as `roost get` does: for an array, these include its partial reruns. */
export async function findRuns(context: CommandContext, plan: ResultPlan): Promise<Runs> {
  if (!plan.isArray) return { plans: [plan], omissions: [] }
  await learnRerunsOf(context, [plan.id])
  const plans: ResultPlan[] = []
  const omissions: string[] = []
  for (const id of runsOfArray(context, plan.id))
    try {
      const run = id === plan.id ? plan : await findPlan(context, id)
      plans.push(plan.folder ? (await currentResultsOf(context, run)).plan : run)
    } catch (thrown) {
      omissions.push(`the array's run ${shortId(id)}: ${asRoostError(thrown).message}`)
    }
  return { plans: plan.folder ? plans : withNewestElements(plans), omissions }
}

/** Lists the results of several runs. If a rerun has built on an element's files, its changes replace them. */
export async function listRuns(runs: Runs, list: (plan: ResultPlan) => Promise<Listing>): Promise<RunsListing> {
  const byPath = new Map<string, RunEntry>()
  const failures: Listing['failures'][] = []
  for (const plan of runs.plans) {
    const listing = await list(plan)
    failures.push(listing.failures)
    for (const listed of listing.entries) {
      const directory = unitDirectory(plan, listed.unit)
      const { name } = listed.entry
      byPath.set(`${directory}/${name}`, { ...listed, runId: plan.id, path: posix.join(directory, name) })
    }
  }
  const entries = [...byPath.values()].sort((one, other) => (one.unit.element ?? 0) - (other.unit.element ?? 0))
  const omissions = [
    runs.omissions,
    runs.plans.flatMap((plan) => missingUnitsError(plan)?.message ?? []),
    failures.flat().map(({ unit, error }) => `${unitLabel(unit)}: ${error.message}`),
    cachesIn(entries).map((name) => `${name} is a cache, which is fetched only by name`),
  ].flat()
  return { entries, failures: failures.flat(), omissions }
}
