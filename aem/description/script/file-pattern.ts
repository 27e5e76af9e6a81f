import { splitFilePattern } from '../../protocol/index.ts'
import type { Template } from '../shell.ts'

/** Returns the file that a pattern such as `%x-%j.out` names for a batch script. */
export function slurmFileTemplate(pattern: string): Template {
  return splitFilePattern(pattern, 'sbatch')
}
