import { asRoostError } from '../../../overlay/index.ts'
import type { UnitId } from '../base/index.ts'
import type { JobRequest } from '../model/index.ts'
import type { JobContext } from '../ports/index.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * Returns a context that sends requests about interim jobs' units to their origin. The registered controller may be
 * another node, which would stop a unit that it does not know. This ends once the origin no longer has the job.
 */
export function routingInterimUnits(context: JobContext, units: ReadonlyMap<UnitId, UnitRecord>): JobContext {
  const unitOf = (request: JobRequest): UnitRecord | undefined => {
    const unitId =
      request.type === 'renew' ? request.units[0] : 'home' in request && 'unitId' in request && request.unitId
    return unitId ? units.get(unitId) : undefined
  }
  return {
    ...context,
    ask(to, request) {
      const unit = unitOf(request)
      if (!unit?.isInterim) return context.ask(to, request)
      return context.ask(unit.order.controller, request).catch((thrown: unknown) => {
        if (asRoostError(thrown).code === 'CONTROLLER_SUPERSEDED') unit.isInterim = false
        throw thrown
      })
    },
  }
}
