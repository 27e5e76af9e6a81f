import { errorFromRecord } from '../../../overlay/index.ts'
import type { ListLine, ListRequest, ResultEntry } from '../../data/results/index.ts'
import { HolderWait, waitForHolders, type HoldersDown, type Waiter } from '../../execution/index.ts'
import type { JobId, UnitId } from '../../protocol/index.ts'
import type { AbsentHolders } from '../peers/index.ts'
import type { ResultCall } from './held-results.ts'
import type { ResultPlans } from './result-plans.ts'
import type { ResultRouter } from './result-router.ts'

/** Reads the results of the jobs that a unit starts from. */
export interface EarlierResults {
  readonly plans: Pick<ResultPlans, 'outlineOf' | 'unitsOf'>
  readonly router: Pick<ResultRouter, 'list' | 'read'>
}

interface Locating {
  readonly router: Pick<ResultRouter, 'list' | 'silentHoldersOf'>
}

/** How much of a unit's list has been passed on. */
interface Progress {
  passedCount: number
  /** Whether the gaps in the unit's backup are passed on, because no machine can fill them. */
  acceptsGaps: boolean
}

/**
 * Returns a reader whose listings wait until a machine that has all of the results is up. A transfer that breaks off
 * still fails, and its caller lists again.
 */
export function awaitedResults(
  { plans, router }: EarlierResults & Locating,
  holders: AbsentHolders,
  waiter: Waiter,
  signal: AbortSignal,
): EarlierResults {
  const fromLog = <Result>(id: JobId, read: () => Promise<Result>): Promise<Result> =>
    waitForHolders(waiter, signal, () => holders.readLog(id, read()))
  return {
    plans: {
      outlineOf: (id) => fromLog(id, () => plans.outlineOf(id)),
      unitsOf: (id, ...rest) => fromLog(id, () => plans.unitsOf(id, ...rest)),
    },
    router: {
      read: (request, call) => router.read(request, call),
      async *list(request, call) {
        using wait = new HolderWait(waiter, signal)
        const pending = new Map(
          request.unitIds.map((id): [UnitId, Progress] => [id, { passedCount: 0, acceptsGaps: false }]),
        )
        while (pending.size > 0) {
          const down = yield* listOnce({ router, holders }, request, call, pending)
          if (down) await wait.pause(down)
        }
      },
    },
  }
}

/**
 * Continues the lists of the pending units, and removes those that end. Every holder lists a finished unit's entries in
 * the same order, so a list that stops at an outage or at a gap in a backup can continue at another holder.
 */
async function* listOnce(
  { router, holders }: Locating & { readonly holders: AbsentHolders },
  request: ListRequest,
  call: ResultCall,
  pending: Map<UnitId, Progress>,
): AsyncGenerator<ListLine, HoldersDown | undefined, void> {
  const seenCounts = new Map<UnitId, number>()
  const stopped = new Set<UnitId>()
  let awaited: HoldersDown | undefined
  for await (const line of router.list({ ...request, unitIds: [...pending.keys()] }, call)) {
    const { unitId } = line
    const progress = pending.get(unitId)!
    if (line.type === 'entry') {
      const at = seenCounts.get(unitId) ?? 0
      seenCounts.set(unitId, at + 1)
      if (at < progress.passedCount) continue
      if (!progress.acceptsGaps && isGap(line.entry, request)) stopped.add(unitId)
      if (stopped.has(unitId)) continue
      progress.passedCount++
      yield line
      continue
    }
    const isIncomplete = line.type === 'error' || stopped.has(unitId)
    const isFromBackup = line.type === 'error' || line.replica !== request.node
    const record = line.type === 'error' ? line.error : line.absence
    const error = record === undefined ? undefined : errorFromRecord(record)
    const down =
      isIncomplete &&
      isFromBackup &&
      holders.ofResults(
        `the results of job ${call.jobId}`,
        request.node,
        error,
        await router.silentHoldersOf(request.node, unitId),
      )
    if (down) awaited = down
    else if (line.type === 'end' && isIncomplete) progress.acceptsGaps = true
    else {
      pending.delete(unitId)
      yield line
    }
  }
  return awaited
}

/** Returns whether an entry stands for contents that were asked for, and that a backup does not have. */
function isGap(entry: ResultEntry, { paths = [] }: ListRequest): boolean {
  return entry.type === 'file' ? entry.isOmitted === true : entry.type === 'cache' && paths.includes(entry.name)
}
