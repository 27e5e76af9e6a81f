import type { PeerId } from '../../../overlay/index.ts'
import { unlessStopping, type JobWorld, type Launcher } from '../ports/index.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * Tells the controller of a unit every so often what that uses, for the job's log, where the job asks for it. What does not arrive is not told again:
 * sums only grow, and the next sample has them.
 */
export async function sampleUnit(
  world: JobWorld,
  unit: UnitRecord,
  { launcher, controllerOf }: { readonly launcher: Launcher; readonly controllerOf: (home: PeerId) => PeerId },
): Promise<void> {
  const { sampleMs, controller: home } = unit.order
  if (sampleMs === undefined || unit.isSampled) return
  unit.isSampled = true
  for (;;) {
    await world.sleep(sampleMs)
    if (unit.hasEnded) return
    const usage = launcher.usageOf?.(unit.id)
    if (usage !== undefined)
      await world.ask(controllerOf(home), { type: 'unit-sample', unitId: unit.id, home, usage }).catch(unlessStopping)
  }
}
