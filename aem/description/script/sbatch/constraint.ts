import { invalid } from './options.ts'

/** A `--constraint`, translated into node expressions. */
export interface Constraint {
  /** What every node must satisfy. */
  readonly expression: string
  /** From `[a|b]`: all nodes must satisfy the same one of these. */
  readonly alternatives: readonly string[]
  /** From `a*2`: conditions on some of the nodes. */
  readonly quotas: readonly Quota[]
}

export interface Quota {
  readonly expression: string
  readonly count: number
}

const TOKENS_COUNT_MAX = 200
const EXPECTED = 'expected features such as `intel`, `a&b`, `a|b`, `[a|b]` or `[a*2&b*1]`'

/** Parses a list of features. As in Slurm, `&` and `|` have the same precedence and apply from left to right. */
export function parseConstraint(text: string): Constraint {
  const tokens: string[] = text.match(/[\w.:=+@/-]+|\*\d{1,6}|\S/g) ?? []
  if (tokens.length > TOKENS_COUNT_MAX) throw invalid('the list of features is too long')
  const alternatives: string[] = []
  const quotas: Quota[] = []
  const readTerm = (): string => {
    const token = tokens.shift() ?? ''
    const expression = token === '(' ? readList(')') : token === '[' ? readList(']') : featureExpression(token)
    if (!/^\*\d/.test(tokens[0] ?? '')) return expression
    quotas.push({ expression, count: Number(tokens.shift()!.slice(1)) })
    return 'true'
  }
  const readList = (end: string | undefined): string => {
    let expression = readTerm()
    for (let operator = tokens.shift(); operator !== end; operator = tokens.shift()) {
      if (operator !== '|' && operator !== '&' && operator !== ',') throw invalid(EXPECTED)
      const term = readTerm()
      if (end === ']' && operator === '|') alternatives.push(...(alternatives.length === 0 ? [expression] : []), term)
      expression = `(${expression} ${operator === '|' ? '||' : '&&'} ${term})`
    }
    return expression
  }
  return { expression: readList(undefined), alternatives, quotas }
}

/** A node has a feature if its `Features` label lists it, a label of that name is true, or its hardware is so named. */
function featureExpression(feature: string): string {
  if (!/^\w/.test(feature)) throw invalid(EXPECTED)
  const word = `(^|[ ,-])${feature.replaceAll(/[.+]/g, '[$&]')}([ ,(-]|$)`
  const tests = [
    `member("${feature}", Features)`,
    `stringListIMember("${feature}", Features)`,
    `'${feature}'`,
    /^gpu$/i.test(feature)
      ? '(Gpus > 0)'
      : `regexp("${word}", strcat(Arch ?: "", " cpu ", CpuModel ?: "", " ", GpuModel ?: ""), "i")`,
  ]
  return `(${tests.map((test) => `${test} =?= true`).join(' || ')})`
}
