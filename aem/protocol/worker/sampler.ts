import type { PeerId } from '../../../overlay/index.ts'
import { unlessStopping, type JobContext, type Launcher } from '../ports/index.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * Tells the controller of a unit every so often what that uses, for the job's log, where the job asks for it. What does not arrive is not told again:
 * sums only grow, and the next sample has them.
 */
export async function sampleUnit(
  context: JobContext,
  unit: UnitRecord,
  { launcher, controllerOf }: { readonly launcher: Launcher; readonly controllerOf: (origin: PeerId) => PeerId },
): Promise<void> {
  const { sampleMs, controller: origin } = unit.order
  if (sampleMs === undefined || unit.isSampled) return
  unit.isSampled = true
  for (;;) {
    await context.sleep(sampleMs)
    if (unit.hasEnded) return
    const usage = launcher.usageOf?.(unit.id)
    if (usage !== undefined)
      await context
        .ask(controllerOf(origin), { type: 'unit-sample', unitId: unit.id, home: origin, usage })
        .catch(unlessStopping)
  }
}
