import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { dependencyFields, parseSlurmTime, TIME_EXAMPLES } from '../../description/index.ts'
import type { JobFields } from '../../protocol/index.ts'
import type { SbatchFlags } from './sbatch-flags.ts'

/** Converts the options that say when a job may start into job fields. */
export function startFieldsOf({ dependency, begin, deadline, hold }: SbatchFlags): JobFields {
  return {
    ...(dependency !== undefined && dependenciesOf(dependency)),
    ...(begin !== undefined && { begin: instantOf('--begin', begin) }),
    ...(deadline !== undefined && { deadline: instantOf('--deadline', deadline) }),
    ...(hold && { hold }),
  }
}

function dependenciesOf(list: string): JobFields {
  try {
    return dependencyFields(list)
  } catch (cause) {
    throw new RoostError('USAGE', `--dependency ${list}: ${asRoostError(cause).message}`, { cause })
  }
}

function instantOf(flag: string, text: string): string {
  const timeMs = parseSlurmTime(text, Date.now())
  if (timeMs === undefined) throw new RoostError('USAGE', `${flag} ${text}: expected ${TIME_EXAMPLES}`)
  return new Date(timeMs).toISOString()
}
