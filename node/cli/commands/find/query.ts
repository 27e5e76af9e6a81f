import { formatValue, functionNames, parseBytes, RoostError } from '../../../../overlay/index.ts'
import { parseCount } from '../../../../lib/terminal/index.ts'
import type { Flags } from '../../action.ts'
import { checkExpression } from '../../expression.ts'

const COUNT_RANGE = { min: 0, max: 1_000_000 }

/** Combines an expression and the flags `--cores`, `--memory`, `--gpus` and `--software` into one expression. */
export function whereOf(expression: string | undefined, { cores, memory, gpus, software }: Flags): string {
  // Parse locally, so that a syntax error is reported even without a daemon.
  if (expression !== undefined) checkExpression(expression, { functions: functionNames() })
  const conditions = [
    ...(typeof cores === 'string' ? [`Cores >= ${parseCount(cores, '--cores', COUNT_RANGE)}`] : []),
    ...(typeof memory === 'string' ? [memoryCondition(memory)] : []),
    ...(typeof gpus === 'string' ? gpuConditions(gpus) : []),
    ...namesIn(software, '--software').map(softwareCondition),
  ]
  if (conditions.length === 0) return expression ?? 'true'
  // A line comment would swallow the closing bracket.
  if (expression !== undefined) conditions.unshift(`(${expression}${expression.includes('//') ? '\n' : ''})`)
  return conditions.join(' && ')
}

/** Returns the comma-separated names of a repeatable flag. */
export function namesIn(value: Flags[string], flag: string): string[] {
  if (value === undefined) return []
  const names = String(value)
    .split(',')
    .map((name) => name.trim())
    .filter(Boolean)
  if (names.length === 0)
    throw new RoostError('USAGE', `${flag} needs at least one name`, {
      hint: '`roost node attributes` lists what the machines have',
    })
  return [...new Set(names)]
}

function memoryCondition(text: string): string {
  const bytes = parseBytes(text)
  if (bytes === undefined || /^[1-9][\d.]{0,5}$/.test(text))
    throw new RoostError('USAGE', `--memory: "${text}" is not a size with a unit`, {
      hint: 'write 512MiB, 16GiB or 4GB',
    })
  return `Memory >= ${text.replace(/\s|^0+(?=\d)/g, '')}`
}

function gpuConditions(text: string): string[] {
  const [, model, digits] = /^(?:([^:]+):)?(\d+)$/.exec(text) ?? []
  if (digits === undefined)
    throw new RoostError('USAGE', `--gpus: "${text}" is not a number of GPUs`, {
      hint: 'write 2, or a100:2 for a model',
    })
  const count = parseCount(digits, '--gpus', COUNT_RANGE)
  if (count === 0) return []
  return [`Gpus >= ${count}`, ...(model ? [`regexp(${formatValue(`\\b${escaped(model)}\\b`)}, GpuModel, "i")`] : [])]
}

/** A version also matches its later components: `gcc/12` finds `gcc/12.2.0`. */
function softwareCondition(name: string): string {
  return name.includes('/')
    ? `regexpMember(${formatValue(`^${escaped(name)}([.]|$)`)}, Software, "i")`
    : `member(${formatValue(name)}, Software)`
}

function escaped(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
}
