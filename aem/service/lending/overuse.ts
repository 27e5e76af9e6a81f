import type { UnitId } from '../../protocol/index.ts'

export interface UnitUse {
  readonly unitId: UnitId
  readonly bytes: number
  readonly requestedBytes: number
  /** Whether the unit was already running when the owner set the limit. */
  readonly predatesLimit: boolean
}

export interface Overuse {
  readonly unitId: UnitId
  readonly action: 'move' | 'kill'
}

/**
 * Chooses the units that must go for the rest to fit, starting with those furthest above their request. A unit that
 * outgrows the limit by itself is killed, because it would otherwise come back and do so again.
 */
export function findOveruse(units: readonly UnitUse[], limitBytes: number): Overuse[] {
  let excessBytes = units.reduce((sum, { bytes }) => sum + bytes, -limitBytes)
  const aboveRequest = ({ bytes, requestedBytes }: UnitUse): number => bytes - requestedBytes
  const found: Overuse[] = []
  for (const unit of units.toSorted((one, other) => aboveRequest(other) - aboveRequest(one))) {
    if (excessBytes <= 0) break
    excessBytes -= unit.bytes
    const isAtFault = limitBytes > 0 && unit.bytes > limitBytes && !unit.predatesLimit
    found.push({ unitId: unit.unitId, action: isAtFault ? 'kill' : 'move' })
  }
  return found
}
