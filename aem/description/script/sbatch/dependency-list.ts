import type { Dependency, JobFields } from '../../../protocol/index.ts'
import { invalid, unsupported } from './options.ts'

const TYPES: ReadonlyMap<string, Dependency['on']> = new Map([
  ['after', 'started'],
  ['afterany', 'any'],
  ['afterburstbuffer', 'any'],
  ['aftercorr', 'corresponding'],
  ['afternotok', 'failed'],
  ['afterok', 'done'],
])

/** Translates the value of `--dependency` into the fields `after`, `after-mode` and `singleton`. */
export function dependencyFields(list: string): JobFields {
  if (list.includes('?') && list.includes(',')) throw invalid('use either `,` (all) or `?` (any), not both')
  const isAny = list.includes('?')
  const parts = list.split(/[,?]/).filter((part) => part !== '' && part !== '0')
  const after = new Map<string, JobFields>()
  let on: Dependency['on'] | undefined = 'any'
  for (const part of parts.filter((one) => !isSingleton(one))) {
    const jobs = part.split(':')
    // A job without a type continues the previous one, as in `afterok:1,2`.
    if (jobs.length > 1 || TYPES.has(part)) on = TYPES.get(jobs.shift()!.toLowerCase())
    if (!on || jobs.length === 0)
      throw invalid(`expected \`singleton\` or TYPE:JOB, with one of the types ${[...TYPES.keys()].join(', ')}`)
    for (const written of jobs) {
      const [, job, minutes] = /^([\w@]+?)(?:_\*)?(?:\+(\d{1,7}))?$/.exec(written) ?? []
      if (job === undefined) throw invalid(`expected a job id in \`${part}\``)
      const types = new Set([after.get(job)?.['on'] ?? on, on])
      const isEitherEnd = isAny && types.has('done') && types.has('failed')
      if (types.size > 1 && !isEitherEnd) throw unsupported(`job ${job} is listed with two types; keep one`)
      after.set(job, { job, on: isEitherEnd ? 'any' : on, ...(Number(minutes) > 0 && { delay: `${minutes}m` }) })
    }
  }
  return {
    after: [...after.values()],
    ...(isAny && { 'after-mode': 'any' }),
    ...(parts.some(isSingleton) && { singleton: true }),
  }
}

function isSingleton(part: string): boolean {
  return part.toLowerCase() === 'singleton'
}
