import type { Violation } from './checks.ts'
import { isOk, type Operation } from './history.ts'
import type { Plan } from './plan.ts'

const EXAMPLES_COUNT = 3
const EXAMPLE_CHARS_MAX = 1_500

/** Returns the lines of a report: examples of each kind of violation, the work that was done, and the verdict. */
export function formatReport(
  { seed, shape }: Plan,
  operations: readonly Operation[],
  violations: readonly Violation[],
): string[] {
  const found = [...Map.groupBy(violations, ({ kind }) => kind)]
  const examples = found.flatMap(([, same]) => same.slice(0, EXAMPLES_COUNT))
  const served = [...Map.groupBy(operations, ({ kind }) => kind)].map(
    ([kind, same]) => `${kind} ${same.filter(isOk).length}/${same.length}`,
  )
  const verdict = found.map(([kind, same]) => `${same.length} ${kind}`).join(', ')
  return [
    ...examples.map(({ kind, text }) => `${kind}: ${text.slice(0, EXAMPLE_CHARS_MAX)}`),
    `succeeded: ${served.sort().join(', ')}`,
    `seed ${seed}, ${shape.name}: ${verdict ? `FAILED (${verdict})` : 'ok'}`,
  ]
}
