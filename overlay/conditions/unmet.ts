import {
  attributeOf,
  KNOWN_ATTRIBUTES,
  knownAttribute,
  resolvedName,
  selectByName,
  suggestExpression,
  type Attributes,
} from '../attributes/index.ts'
import { nearest } from '../error/index.ts'
import { foundIn, type Condition } from './condition.ts'
import { listText, numberText, valueText } from './text.ts'

/** How much of the grid was checked. */
export interface Coverage {
  readonly nodesCount: number
  /** False if only a sample of the nodes was checked. */
  readonly isWhole: boolean
}

/** Describes a condition that every node fails: `no node has Memory >= 512GiB; the largest has 64GiB`. */
export function unmetText(machines: readonly Attributes[], condition: Condition, coverage: Coverage): string {
  const { text, names, comparison } = condition
  const subject = coverage.isWhole ? 'no node' : `none of the ${coverage.nodesCount} sampled nodes`
  const unknownNames = names.filter((name) =>
    machines.every((attributes) => attributeOf(attributes, name) === undefined),
  )
  const [unknown] = unknownNames.filter((name) => knownAttribute(resolvedName(name)) === undefined)
  const guess = unknown && nearest(unknown, [...KNOWN_ATTRIBUTES.map(({ name }) => name), ...labelsOf(machines)])
  const isWritten = !condition.isImplied && !condition.found && !text.endsWith('...')
  const suggestion = isWritten && (guess ? selectByName(text, machines) : suggestExpression(text, machines))
  if (suggestion) return `${subject} satisfies \`${text}\` (did you mean \`${suggestion}\`?)`
  if (unknown !== undefined && !condition.isImplied) {
    return `${subject} satisfies \`${text}\` or has the attribute ${unknown}${guess === undefined ? '' : ` (did you mean ${guess}?)`}`
  }
  if (comparison === undefined) return `${subject} satisfies \`${text}\``
  return `${subject} has ${text}${offerText(machines, condition, comparison)}`
}

/** Describes the values that come closest to satisfying a comparison. */
function offerText(
  machines: readonly Attributes[],
  condition: Condition,
  { name, operator }: NonNullable<Condition['comparison']>,
): string {
  const values = machines
    .map((attributes) => foundIn(attributes, name, condition))
    .filter((value) => value !== undefined)
  if (values.length === 0) return `, and none reports ${name}`
  const numbers = values.filter((value) => typeof value === 'number')
  if (numbers.length === values.length && operator !== '==' && operator !== '!=') {
    const [low, high] = extremes(numbers)
    const isAtLeast = operator === '>' || operator === '>='
    return `; the ${isAtLeast ? 'largest' : 'smallest'} has ${numberText(name, isAtLeast ? high : low)}`
  }
  const texts = [...new Set(values.map((value) => valueText(name, value)))]
  return `; found ${listText(texts.slice(0, OFFERS_SHOWN_MAX))}${texts.length > OFFERS_SHOWN_MAX ? ', and more' : ''}`
}

const OFFERS_SHOWN_MAX = 4

/** Returns the attribute names of a sample of nodes, for spelling suggestions. */
function labelsOf(machines: readonly Attributes[]): string[] {
  const names = machines.slice(0, LABELLED_COUNT_MAX).flatMap((attributes) => Object.keys(attributes))
  return [...new Set(names)]
}

const LABELLED_COUNT_MAX = 100

export function extremes(numbers: readonly number[]): [low: number, high: number] {
  return [
    numbers.reduce((low, number) => Math.min(low, number), Infinity),
    numbers.reduce((high, number) => Math.max(high, number), -Infinity),
  ]
}
