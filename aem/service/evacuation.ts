import type { Evacuation } from '../../overlay/contract/index.ts'
import type { OnlyCopies } from './keepers/index.ts'
import type { ResultService } from './results/index.ts'
import type { LazySavedFiles } from './resume/index.ts'
import type { BackEnd } from '../execution/index.ts'
import type { JobAgent, UnitOrder } from '../protocol/index.ts'

/** Lets the daemon clear this node of jobs and results. An attached process is the owner's own program, and stays. */
export function evacuationOf(
  agent: JobAgent,
  launcher: BackEnd,
  { mover }: ResultService,
  savedFiles: LazySavedFiles,
  onlyCopies: OnlyCopies,
): Evacuation {
  const units = (): UnitOrder[] => agent.running().flatMap(({ order }) => (order.attached ? [] : order))
  return {
    unitsCount: () => agent.unevacuatedCount(),
    async killUnits() {
      const left = units()
      await agent.evictUnitsOf(new Set(left.map(({ jobId }) => jobId)), 'its machine has left the grid')
      await Promise.all(left.map(({ unitId }) => launcher.signal(unitId, 'KILL')))
    },
    describeOnlyCopies: (revoked) => mover.describeOnlyCopies(revoked),
    async moveResults(options) {
      const results = await mover.move(options)
      const saved = savedFiles.status(options)
      const inputs = await onlyCopies.status(options)
      return {
        ...results,
        pendingCount: results.pendingCount + saved.pendingCount + inputs.pendingCount,
        losses: [...results.losses, ...saved.losses, ...inputs.losses],
      }
    },
  }
}
