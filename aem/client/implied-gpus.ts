import {
  conjunctsOf,
  evaluate,
  parseExpression,
  referencedNames,
  type Expression,
  type Plain,
} from '../../overlay/index.ts'
import { GPUS_MAX, readDescription, type JobFields } from '../protocol/index.ts'

const GPU_NAME = /gpu|cuda|nvidia|rocm/i

/**
 * Requests the GPUs that a job's `where` asks for, as in `Gpus >= 1`, because a job sees only those that are allocated
 * to it. Calls `warn` if the job mentions GPUs without requiring any.
 */
export function withImpliedGpus(raw: Plain, warn: (text: string) => void): Plain {
  const { gpus, exclusive, where, rank = '' } = readDescription(raw)
  if (gpus || exclusive || !GPU_NAME.test(`${where} ${rank}`)) return raw
  const count = Math.max(...conjunctsOf(parseExpression(where)).map(({ written }) => gpusNeededFor(written)))
  if (count > 0) return { ...(raw as JobFields), gpus: count }
  warn('the job gets no GPU; add --gpus 1 if it needs one, or else --gpus 0')
  return raw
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
