import { malformedJob, type FieldReader } from '../fields/index.ts'
import { volumePathOf, VOLUMES_COUNT_MAX } from './volume-files.ts'

/** Reads `volumes`. Staging a file also grants its volume to the nodes, but only this opens one to the job's code. */
export function readOpenVolumes(job: FieldReader): { readonly volumes?: readonly string[] } {
  const names = job.texts('volumes', { countMax: VOLUMES_COUNT_MAX, charsMax: 64 })
  for (const [index, name] of names.entries())
    if (volumePathOf(`${name}:/`)?.volume !== name)
      throw malformedJob(['volumes', index], 'expected only the name of a volume, such as `home`')
  return names.length === 0 ? {} : { volumes: [...new Set(names)] }
}
