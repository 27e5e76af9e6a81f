import { RoostError, type Plain } from '../../../overlay/index.ts'
import { plainBytes } from './shapes.ts'

/** Throws `JOB_MALFORMED` if a signed submission is larger than `bytesMax`. */
export function requireSizeLimit(statement: Plain, bytesMax: number): void {
  if (plainBytes(statement, bytesMax) > bytesMax)
    throw new RoostError('JOB_MALFORMED', `the signed job exceeds the limit of ${bytesMax} bytes`, {
      data: { path: [] },
      hint: 'move the script into a file and list it under `stage.in`',
    })
}
