import { stringify } from 'yaml'
import { RoostError } from '../../../overlay/index.ts'
import type { JobText } from '../job-text.ts'
import { writeJdl } from './jdl.ts'
import { writeJsdl } from './jsdl.ts'
import type { Written } from './parts.ts'

export const JOB_FORMATS = ['yaml', 'jsdl', 'jdl'] as const
type JobFormat = (typeof JOB_FORMATS)[number]

/**
 * Serialises jobs to a file that parses back to equivalent jobs. Throws `JOB_FIELD_UNSUPPORTED` if the format cannot
 * express them.
 */
export function formatJobs(jobs: readonly JobText[], format: JobFormat): Written {
  switch (format) {
    case 'yaml':
      return { text: jobs.map(({ raw }) => stringify(raw, { lineWidth: 0 })).join('---\n'), beyond: [] }
    case 'jdl':
      return writeJdl(jobs)
    case 'jsdl':
      if (jobs.length > 1)
        throw new RoostError(
          'JOB_FIELD_UNSUPPORTED',
          `a JSDL document holds one job, but this file has ${jobs.length}`,
          {
            hint: 'put each job in its own file, or use `--to jdl`',
          },
        )
      return writeJsdl(jobs[0]!)
  }
}
