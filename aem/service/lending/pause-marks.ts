import { RoostError } from '../../../overlay/index.ts'
import type { UnitDirectory } from '../../execution/index.ts'
import type { LendingPort, UnitId } from '../../protocol/index.ts'

/** The note in a unit's directory that exists while the machine's owner has suspended it. */
const MARK = 'reclaimed'

export function pauseMarks(directoryOf: (unitId: UnitId) => UnitDirectory | undefined): LendingPort['marks'] {
  return {
    get: (unitId) => {
      const after = directoryOf(unitId)?.readNote(MARK)
      if (after === undefined) return undefined
      return after === 'suspend' ? 'suspend' : 'run'
    },
    set: (unitId, after) => directoryOf(unitId)?.writeNote(MARK, after),
    delete: (unitId) => directoryOf(unitId)?.removeNote(MARK),
  }
}

/** Throws `DENIED` if the machine's owner has suspended the unit. */
export function requireNotPaused(directory: UnitDirectory): void {
  if (directory.readNote(MARK) !== undefined)
    throw new RoostError('DENIED', "the job is suspended because the machine's owner needs the machine", {
      hint: 'try again when the job has resumed or moved; see `roost why JOB`',
    })
}
