import { setImmediate as yieldToEvents } from 'node:timers/promises'
import type { Candidate, FindResult } from '../../overlay/contract/index.ts'
import {
  attributeOf,
  conditionsIn,
  conjunctsOf,
  formatExpression,
  isStaticOn,
  parseUserExpression,
  suggestExpression,
  unknownNames,
  unmetText,
  valuesFor,
  valueText,
  type Attributes,
  type Condition,
  type Expression,
} from '../../overlay/index.ts'
import type { Diagnosis } from '../api/index.ts'
import type { SurveyDependencies } from './survey.ts'

/** How many machines are asked for their attributes. A grid of one cell is examined in full. */
const SAMPLE_COUNT = 512
const SEARCH_MS = 5_000
const SHOWN_COUNT = 5
/** How many conditions are dropped in turn, to find near misses outside the sample. */
const RELAXED_COUNT_MAX = 4

/** Explains which machines each condition of a query excludes. */
export async function diagnose(
  { nodes, grid, runtime }: Pick<SurveyDependencies, 'nodes' | 'grid' | 'runtime'>,
  where: string,
  signal: AbortSignal,
): Promise<Diagnosis> {
  const query = parseUserExpression(where)
  const conditions = conditionsIn(where)
  const find = (text: string, count: number): Promise<FindResult> =>
    nodes.find({ where: text, count }, { timeoutMs: SEARCH_MS, signal })
  const sample = await find('true', SAMPLE_COUNT)
  const isComplete = sample.explanation.complete
  const relaxed = isComplete ? [] : await Promise.all(relaxationsOf(query).map((text) => find(text, SHOWN_COUNT)))
  const answers = new Map([sample, ...relaxed].flatMap(({ candidates }) => candidates).map((one) => [one.id, one]))
  const machines: (Candidate & { failed: Condition[]; distance: number })[] = []
  for (const machine of answers.values()) {
    const failed = conditions.filter((condition) => !condition.holds(machine.attributes, runtime))
    machines.push({
      ...machine,
      failed,
      distance: failed.reduce((sum, one) => sum + distanceOf(one, machine.attributes), 0),
    })
    await yieldToEvents(undefined, { signal })
  }
  const unreachable: Diagnosis['unreachable'] = []
  const silent = (await grid.census()).nodes.filter(
    ({ id, state }) => !answers.has(id) && (isComplete || state !== 'alive'),
  )
  for (const { id, name, attributes } of silent) {
    if (conditions.every((one) => !isStaticOn(one, attributes) || one.holds(attributes, runtime)))
      unreachable.push({ id, name })
    await yieldToEvents(undefined, { signal })
  }
  const live = machines.map(({ attributes }) => attributes)
  const all = [...live, ...silent.map(({ attributes }) => attributes)]
  const suggestion = suggestExpression(where, all)
  return {
    machineCount: machines.length,
    isComplete,
    conditions: conditions.map((condition) => {
      const excluded = machines.filter(({ failed }) => failed.includes(condition))
      const isUnmet = excluded.length === machines.length && unreachable.length === 0
      return {
        condition: condition.text,
        failedCount: excluded.length,
        failedAloneCount: excluded.filter(({ failed }) => failed.length === 1).length,
        ...(isUnmet && { note: unmetText(live, condition, { nodesCount: live.length, isWhole: isComplete }) }),
      }
    }),
    nearest: machines
      .filter(({ failed }) => failed.length > 0)
      .sort(
        (one, other) =>
          one.failed.length - other.failed.length ||
          one.distance - other.distance ||
          one.name.localeCompare(other.name),
      )
      .slice(0, SHOWN_COUNT)
      .map(({ id, name, attributes, failed }) => ({
        id,
        name,
        failed: failed.map((one) => ({ condition: one.text, found: foundText(one, attributes) })),
      })),
    unreachable,
    warnings: unknownNames(query, all).map(
      ({ name, guess }) =>
        `no ${isComplete ? '' : 'sampled '}node has an attribute ${name}${guess ? `: did you mean ${guess}?` : ''}`,
    ),
    ...(suggestion !== undefined && { suggestion }),
  }
}

/** Returns the queries that lack one of the conditions. */
function relaxationsOf(query: Expression): string[] {
  const parts = conjunctsOf(query).map(({ written }) => `(${formatExpression(written)})`)
  return parts.length < 2
    ? []
    : parts.slice(0, RELAXED_COUNT_MAX).map((_, index) => parts.toSpliced(index, 1).join('&&'))
}

/** Returns by how much a machine misses a condition, from 0 to 1. Only numbers can be close. */
function distanceOf({ comparison }: Condition, attributes: Attributes): number {
  const value = comparison && attributeOf(attributes, comparison.name)
  if (typeof value !== 'number' || typeof comparison?.constant !== 'number') return 1
  return Math.abs(value - comparison.constant) / (Math.abs(value) + Math.abs(comparison.constant) || 1)
}

function foundText(condition: Condition, attributes: Attributes): string {
  return valuesFor(condition, attributes)
    .map(({ name, value }) => (value === undefined ? `no ${name}` : `${name} = ${valueText(name, value)}`))
    .join(', ')
}
