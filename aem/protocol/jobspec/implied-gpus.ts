import { conjunctsOf, evaluate, parseExpression, referencedNames, type Expression } from '../../../overlay/index.ts'
import type { JobDescription } from './description.ts'
import { GPUS_MAX } from './gpus.ts'

const GPU_NAME = /gpu|cuda|nvidia|rocm/i

/** Requests the GPUs that a job's `where` asks for, as in `Gpus >= 1`, because a job sees only those allocated to it. */
export function withImpliedGpus(description: JobDescription): JobDescription {
  if (!mentionsGpusOnly(description)) return description
  const conditions = conjunctsOf(parseExpression(description.where))
  const count = Math.max(...conditions.map(({ written }) => gpusNeededFor(written)))
  return count > 0 ? { ...description, gpus: { count } } : description
}

/** Returns whether a job chooses its nodes by something to do with GPUs, but has requested none. */
export function mentionsGpusOnly({ run, gpus, exclusive, where, rank = '' }: JobDescription): boolean {
  return run !== '' && !gpus && !exclusive && GPU_NAME.test(`${where} ${rank}`)
}

/** Returns the fewest GPUs with which a condition can hold, or 0 unless it is about GPUs alone. */
function gpusNeededFor(condition: Expression): number {
  const names = [...referencedNames(condition)]
  if (names.length === 0 || !names.every((name) => GPU_NAME.test(name))) return 0
  const holdsWith = (count: number | undefined): boolean => {
    const node = {
      lookup: (name: string) => (count !== undefined && /^(?:free)?gpus$/.test(name) ? BigInt(count) : undefined),
    }
    return evaluate(condition, { my: node, target: node }) === true
  }
  if (holdsWith(undefined)) return 0
  return Array.from({ length: GPUS_MAX + 1 }, (_, count) => count).find(holdsWith) ?? 1
}
