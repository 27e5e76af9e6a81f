import { asRoostError, Backoff } from '../../../overlay/index.ts'
import { PUBLISH_MS_MAX, REPEAT_BACKOFF, shorten, type UnitExit } from '../base/index.ts'
import { reasonOf, type JobContext, type WorkerPorts } from '../ports/index.ts'
import type { UnitRecord } from './unit-record.ts'

const INCOMPLETE =
  'another machine, because its results exceed plugins.aem.resultBackup or are unreadable; ' +
  'run `roost get` before this one is switched off, and send large outputs to a volume'

/**
 * Holds back a unit's exit until another node has its results, and returns the final exit. A success without a complete
 * backup becomes a failure, unless its outputs have gone to a volume or a server. If the machine is switched off
 * meanwhile, no exit has been reported, and the unit is retried like any that is lost.
 */
export async function afterBackup(
  { runtime, sleep }: Pick<JobContext, 'runtime' | 'sleep'>,
  unit: Pick<UnitRecord, 'order' | 'status'>,
  exit: UnitExit,
  secure: NonNullable<WorkerPorts['secureResults']>,
): Promise<UnitExit> {
  const failed = (reason: string): UnitExit =>
    exit.kind === 'exited' && exit.code === 0 ? { kind: 'unpublished', reason: shorten(reason) } : exit
  const isPublished = unit.order.publishTo !== undefined || Boolean(unit.order.uploads)
  const backoff = new Backoff(runtime.rng, REPEAT_BACKOFF)
  for (const untilMs = runtime.nowMs + PUBLISH_MS_MAX; ; await sleep(backoff.next()))
    try {
      return (await secure(unit.order)) || isPublished ? exit : failed(INCOMPLETE)
    } catch (thrown) {
      // A stalled transfer is cancelled too, so it is `sleep` that ends this loop at a shutdown.
      const isHopeless = asRoostError(thrown).code === 'RESULTS_UNAVAILABLE' || runtime.nowMs >= untilMs
      const isWaitedFor = exit.kind === 'exited' && unit.status.stopping === undefined
      if (isHopeless || !isWaitedFor) return failed(`another machine: ${reasonOf(thrown)}`)
    }
}
