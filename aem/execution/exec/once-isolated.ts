import { setTimeout } from 'node:timers/promises'
import { asRoostError } from '../../../overlay/index.ts'
import { prepareGuard } from '../isolation/index.ts'
import type { RunningUnit } from './command.ts'

const WAIT_MS_MAX = 30_000
const POLL_MS = 100

/** Calls `enter` again while a unit's isolation is being set up. `find` must throw once the unit has ended. */
export async function onceIsolated<Result>(
  find: () => RunningUnit,
  enter: (unit: RunningUnit) => Result,
): Promise<Result> {
  await prepareGuard(find().confinement?.guard?.relay)
  for (const deadlineMs = performance.now() + WAIT_MS_MAX; ; await setTimeout(POLL_MS)) {
    const unit = find()
    try {
      return enter(unit)
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'CONFLICT' || performance.now() > deadlineMs) throw thrown
    }
  }
}
