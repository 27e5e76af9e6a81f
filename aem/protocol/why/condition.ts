import {
  combineConditions,
  conditionsIn,
  numberText,
  type Condition,
  attributeOf,
  gpuGroupsOf,
  gpuGroupText,
  type Attributes,
} from '../../../overlay/index.ts'
import {
  gpuConditionIn,
  gpusText,
  isSuitableGpu,
  type Arrangement,
  type Need,
  type Placed,
  type GpuRequest,
  type UnitSize,
} from '../jobspec/index.ts'

/** A job's requirements. */
export interface Wanted extends UnitSize {
  readonly where: string
  /** The requirements implied by fields other than `where`. */
  readonly needs?: readonly Need[]
  /** The number of nodes needed. */
  readonly nodes: number
  readonly arrangement?: Arrangement | undefined
  /** The nodes that the job already has. */
  readonly beside?: readonly Placed[]
  /** The unit's time limit, if it has one. */
  readonly limitMs?: number | undefined
}

/** Splits a job's requirements into conditions, keeping the order of `where`. */
export function conditionsOf({ where, needs = [], cores, memoryBytes, gpus }: Wanted): Condition[] {
  return [
    ...conditionsIn(where).map(inWords),
    ...needs.map(needCondition),
    ...sizeConditions('Cores', 'cores', cores),
    ...sizeConditions('Memory', 'memory', memoryBytes),
    ...(gpus?.count ? [gpuCondition(gpus)] : []),
  ]
}

/** Words a condition that was derived from the job's environment, so that the nodes' values are shown beside it. */
function inWords(condition: Condition): Condition {
  const { name, text } = gpuConditionIn(condition.text) ?? {}
  if (name === undefined) return condition
  const comparison = { name, operator: '==', constant: true } as const
  return { ...condition, text: `${text} (for the job's software)`, isImplied: true, comparison }
}

/** Builds a condition that is shown as the job field it came from, not as an expression. */
function needCondition({ text, expression }: Need): Condition {
  const { names, ...condition } = combineConditions(conditionsIn(expression))
  // A node's list of modules is too long to show, and its filter is unreadable.
  return { ...condition, names: names.includes('ModuleFilter') ? [] : names, text, isImplied: true }
}

/** Builds the condition that a machine is large enough for a unit. A node that does not report its size passes. */
function sizeConditions(name: string, field: string, least: number): Condition[] {
  if (least <= (field === 'cores' ? 1 : 0)) return []
  const comparison = { name, operator: '>=', constant: least } as const
  const found: Condition['found'] = (attributes) =>
    attributeOf(attributes, `Job${name}`) ?? attributeOf(attributes, name)
  return [
    {
      text: `${field}: ${numberText(name, least)}`,
      names: [name],
      isLive: false,
      comparison,
      found,
      holds(attributes) {
        const value = found(attributes)
        return typeof value !== 'number' || value >= least
      },
    },
  ]
}

/** Builds the condition that a machine has enough GPUs of the right model and size. */
function gpuCondition(request: GpuRequest): Condition {
  const isCountOnly = Object.keys(request).length === 1
  const countIn = (attributes: Attributes): number =>
    gpuGroupsOf(attributes).reduce((sum, group) => sum + (isSuitableGpu(request, group) ? group.count : 0), 0)
  return {
    text: gpusText(request),
    names: ['Gpus'],
    isLive: false,
    comparison: { name: 'Gpus', operator: '>=', constant: request.count },
    found(attributes) {
      const groups = gpuGroupsOf(attributes)
      if (isCountOnly && groups.every((group) => isSuitableGpu(request, group))) return countIn(attributes)
      const text = groups.map(gpuGroupText).join(', ') || 'no GPU'
      return isCountOnly ? `${text}, but a process can use only one MIG instance` : text
    },
    holds: (attributes) => countIn(attributes) >= request.count,
  }
}
