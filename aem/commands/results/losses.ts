import type { CommandContext } from '../../../overlay/contract/index.ts'
import { listResults, unitLabel } from '../../data/results/index.ts'
import { findPlan } from './plan.ts'
import { resultSource } from './source.ts'

/** How long a node that is down may delay `roost show`. */
const ASK_MS = 2_000

/** Describes the units of a job whose results a disk limit has deleted, as far as their nodes answer in time. */
export async function findLosses(context: CommandContext, id: string): Promise<string[]> {
  const signal = AbortSignal.any([context.signal, AbortSignal.timeout(ASK_MS)])
  const limited: CommandContext = { ...context, fetch: (url, init) => context.fetch(url, { ...init, signal }) }
  // The job can be shown without this.
  const plan = await findPlan(limited, id).catch(() => undefined)
  if (!plan) return []
  const { failures, absences = [] } = await listResults(resultSource(limited, id), plan.units, { outputs: [] })
  return [...failures, ...absences]
    .filter(({ error }) => error.data?.['isLost'])
    .map(({ unit, error }) => `${unitLabel(unit)}: ${error.message}`)
}
