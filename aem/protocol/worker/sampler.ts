import type { PeerId } from '../../../overlay/index.ts'
import { unlessStopping, type JobContext, type Launcher } from '../ports/index.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * Sends periodic usage samples to the controller, if the job requested them. Lost samples are not resent, because the
 * values are cumulative.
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
