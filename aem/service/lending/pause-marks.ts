import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import type { UnitDirectory } from '../../execution/index.ts'
import type { LendingPort, UnitId } from '../../protocol/index.ts'

/** The file in a unit's directory that exists while the machine's owner has suspended it. */
const MARK = 'reclaimed'

export function pauseMarks(directoryOf: (unitId: UnitId) => UnitDirectory | undefined): LendingPort['marks'] {
  const withFile = <Result>(unitId: UnitId, use: (file: string) => Result): Result | undefined => {
    const directory = directoryOf(unitId)
    return directory && use(join(directory.path, MARK))
  }
  return {
    get: (unitId) =>
      withFile(unitId, (file) => {
        if (!existsSync(file)) return undefined
        return readFileSync(file, 'utf8') === 'suspend' ? 'suspend' : 'run'
      }),
    set: (unitId, after) => withFile(unitId, (file) => writeFileSync(file, after, { mode: 0o600 })),
    delete: (unitId) => withFile(unitId, (file) => rmSync(file, { force: true })),
  }
}

/** Throws `DENIED` if the machine's owner has suspended the unit. */
export function requireNotPaused({ path }: UnitDirectory): void {
  if (existsSync(join(path, MARK)))
    throw new RoostError('DENIED', "the job is suspended because the machine's owner needs the machine", {
      hint: 'try again when the job has resumed or moved; see `roost why JOB`',
    })
}
