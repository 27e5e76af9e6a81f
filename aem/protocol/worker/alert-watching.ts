import type { PeerId } from '../../../overlay/index.ts'
import { jobIdOf, shorten, type JobId } from '../base/index.ts'
import { unlessStopping, type JobContext, type Launcher } from '../ports/index.ts'
import { AlertWatch, factsOf } from '../jobspec/index.ts'
import type { UnitRecord } from './unit-record.ts'

/** The interval between alert evaluations. A shorter one reports sooner, and catches briefer conditions. */
const ALERT_LOOK_MS = 2_000

/**
 * Sends an event to the job whenever one of the unit's alerts fires, until the unit ends. An unacknowledged event is
 * resent with the same request id while the alert still holds. After a daemon restart, active alerts fire again.
 */
export async function watchAlerts(
  context: JobContext,
  unit: UnitRecord,
  { launcher, controllerOf }: { readonly launcher: Launcher; readonly controllerOf: (origin: PeerId) => PeerId },
): Promise<void> {
  const { alerts, controller: origin } = unit.order
  if (alerts === undefined || unit.isWatched) return
  unit.isWatched = true
  const { runtime } = context
  const watch = new AlertWatch(alerts)
  /** Unacknowledged events by alert name. */
  const sent = new Map<string, { readonly value: string; readonly wish: JobId }>()
  for (; !unit.hasEnded; await context.sleep(ALERT_LOOK_MS))
    for (const alarm of watch.look(factsOf(unit.metrics, launcher.usageOf?.(unit.id)), runtime)) {
      const { name, value } = alarm
      const before = sent.get(name)
      const isAgain = before?.value === value
      const requestId = isAgain ? before.wish : jobIdOf([unit.id, name, runtime.rng.real()], runtime.crypto)
      sent.set(name, { value, wish: requestId })
      const event = {
        type: 'unit-event',
        unitId: unit.id,
        home: origin,
        name,
        data: shorten(value),
        wish: requestId,
      } as const
      const reply = await context.ask(controllerOf(origin), event).catch(unlessStopping)
      if (reply === undefined) continue
      watch.markReported(alarm)
      sent.delete(name)
    }
}
