import { nearest } from '../../../../overlay/index.ts'
import { malformedJob } from '../fields/index.ts'
import { quotingOf, takesMoreWords, type Quoting } from './shell-text.ts'

type Run = string | readonly string[]

interface ItemCommand {
  readonly run: Run
  readonly env: Readonly<Record<string, string>>
}

/** GNU parallel's replacement strings, and the variables that hold their values. */
const VARIABLES = {
  '{}': 'ROOST_ITEM',
  '{.}': 'ROOST_ITEM_ROOT',
  '{/}': 'ROOST_ITEM_NAME',
  '{//}': 'ROOST_ITEM_DIR',
  '{/.}': 'ROOST_ITEM_STEM',
  '{#}': 'ROOST_ARRAY_INDEX',
} as const
type Placeholder = keyof typeof VARIABLES

const PLACEHOLDER = /(?<!\$)\{(?:\.|\/|\/\/|\/\.|#)?\}/g
/** Text in single braces or, as an escape, in double ones. */
const BRACES = /(?<!\$)(?:\{\{([^{}]*)\}\}|\{([^{}]*)\})/g
const MODIFIER = /(?:\/\/|\/\.|\/|\.)$/
/** What is taken for a column's name even if the table lacks it. awk's `{print}` is not. */
const NAME = /^(?!(?:print|next|exit)$)(?:\p{L}[\p{L}\p{N}_-]*)?$/u
const SHELL = /(?:^|\/)(?:ba|da|k|z|a)?sh$/

/**
 * Returns the command and the extra variables for one item. In shell code, a placeholder becomes a quoted variable, so
 * that the shell never parses the item. Throws `JOB_MALFORMED` if the command has no place for the item.
 */
export function commandForItem(
  template: Run,
  { item, index }: { readonly item: string; readonly index: number },
  argumentsCount?: number,
): ItemCommand {
  const env = variablesOf(item, index)
  if (typeof template === 'string') {
    if (mentionsItem(template)) return { run: withVariables(template), env }
    if (takesMoreWords(template)) return { run: `${template.trimEnd()} "$ROOST_ITEM"`, env }
    throw malformedJob(['run'], 'write {} where the item belongs in the command')
  }
  const first = template.length - Math.min(argumentsCount ?? Infinity, template.length)
  const scriptAt = scriptIndex(template)
  const words = template.slice(first).some(mentionsItem) ? template : [...template, '{}']
  const run = words.map((word, at) => {
    if (at < first) return word
    return at === scriptAt
      ? withVariables(word)
      : word.replaceAll(PLACEHOLDER, (found) => env[VARIABLES[found as Placeholder]])
  })
  return { run, env }
}

/**
 * Returns the command and the extra variables for one row of a table. As with an item, a shell never parses a cell.
 * Throws `JOB_MALFORMED` if the command names an unknown column, or has no place for the cells.
 */
export function commandForRow(
  template: Run,
  {
    columns,
    cells,
    index,
  }: { readonly columns: readonly string[]; readonly cells: readonly string[]; readonly index: number },
  argumentsCount?: number,
): ItemCommand {
  const env = columnVariables(columns, cells)
  let usedCount = 0
  /** Stores a value for shell code. No column's own variable has two underscores in a row. */
  const store = (value: string): string => {
    const name = `ROOST_ITEM__${++usedCount}`
    env[name] = value
    return name
  }
  const valueOf = (text: string): string | undefined => {
    if (text === '#') return String(index)
    const name = columns.includes(text) ? text : text.replace(MODIFIER, '')
    const cell = cells[name === '' && columns.length === 1 ? 0 : columns.indexOf(name)]
    if (cell !== undefined) return variablesOf(cell, index)[VARIABLES[`{${text.slice(name.length)}}` as Placeholder]]
    refuseUnknownColumn(name, columns)
    return undefined
  }
  const expand = (word: string, isCode: boolean): string => {
    const quoting = isCode ? quotingOf(word) : []
    return word.replaceAll(BRACES, (found, escaped: string | undefined, text: string, at: number) => {
      if (quoting[at] === 'literal' || quoting[at] === 'comment') return found
      if (escaped !== undefined) return `{${escaped}}`
      const value = valueOf(text)
      if (value === undefined) return found
      const variable = store(value)
      if (!isCode) return value
      if (!isInArithmetic(word, at, quoting)) return quotedVariable(variable, quoting[at])
      // Bash evaluates the text of a variable in arithmetic, including any command in it.
      if (/^[-+]?\d+$/.test(value)) return `\${${variable}}`
      throw malformedJob(['run'], `${found} is used in arithmetic, but is not a whole number in row ${index}`)
    })
  }
  if (typeof template === 'string') {
    const run = expand(template, true)
    if (run.includes('ROOST_ITEM')) return { run, env }
    if (takesMoreWords(run)) return { run: [run.trimEnd(), ...cells.map((cell) => `"$${store(cell)}"`)].join(' '), env }
    throw malformedJob(['run'], `write a placeholder such as {${columns[0]}} where a cell belongs in the command`)
  }
  const first = template.length - Math.min(argumentsCount ?? Infinity, template.length)
  const scriptAt = scriptIndex(template)
  const run = template.map((word, at) => (at < first ? word : expand(word, at === scriptAt)))
  if (usedCount > 0 || template.slice(first).some((word) => word.includes('ROOST_ITEM'))) return { run, env }
  if (scriptAt === -1 && scriptIndex([...template, '']) !== -1)
    throw malformedJob(['run'], 'a cell cannot be shell code; use a file of commands')
  return { run: [...run, ...cells], env }
}

/** Names a variable after each column: `ROOST_ITEM_STEP_SIZE` for `step size`. Columns whose names collide get none. */
function columnVariables(columns: readonly string[], cells: readonly string[]): Record<string, string> {
  const byName = Map.groupBy(cells, (_, at) =>
    columns[at]
      ?.toUpperCase()
      .match(/[A-Z\d]+/g)
      ?.join('_'),
  )
  const env: Record<string, string> = {}
  for (const [name, [cell = '', ...others]] of byName) if (name && others.length === 0) env[`ROOST_ITEM_${name}`] = cell
  return env
}

/** Throws if text in braces was probably meant as a placeholder. */
function refuseUnknownColumn(name: string, columns: readonly string[]): void {
  const guess =
    columns.find((column) => column.toLowerCase() === name.trim().toLowerCase()) ??
    (/^\p{L}[^,:$]{3}/u.test(name) && name !== 'print' ? nearest(name, columns) : undefined)
  if (guess === undefined && !NAME.test(name)) return
  const advice = guess === undefined ? `it has {${columns.join('}, {')}}.` : `did you mean {${guess}}?`
  throw malformedJob(['run'], `the table has no column {${name}}; ${advice} For literal braces, write {{${name}}}`)
}

function isInArithmetic(code: string, position: number, quoting: readonly Quoting[]): boolean {
  const open: boolean[] = []
  for (let at = 0; at < position; at++) {
    if (quoting[at] !== 'none' && quoting[at] !== 'double') continue
    if (code[at] === ')') open.pop()
    if (code[at] !== '(') continue
    const isSubstitution = code[at - 1] === '$'
    const startsArithmetic = code[at + 1] === '(' && (isSubstitution || quoting[at] === 'none')
    open.push(startsArithmetic || (!isSubstitution && open.at(-1) === true))
  }
  return open.at(-1) === true
}

function variablesOf(item: string, index: number): Record<(typeof VARIABLES)[Placeholder], string> {
  const slash = item.lastIndexOf('/')
  const name = item.slice(slash + 1)
  const stem = name.replace(/(?<=.)\.[^.]*$/s, '')
  return {
    ROOST_ITEM: item,
    ROOST_ITEM_ROOT: item.slice(0, slash + 1) + stem,
    ROOST_ITEM_NAME: name,
    ROOST_ITEM_DIR: slash === -1 ? '.' : item.slice(0, slash) || '/',
    ROOST_ITEM_STEM: stem,
    ROOST_ARRAY_INDEX: String(index),
  }
}

function mentionsItem(text: string): boolean {
  return text.search(PLACEHOLDER) !== -1 || text.includes('ROOST_ITEM')
}

/** Returns the position of the code in a command such as `nice bash -ec CODE`, or -1. */
function scriptIndex(words: readonly string[]): number {
  const shellAt = words.findIndex((word) => SHELL.test(word))
  if (shellAt === -1) return -1
  const operandAt = words.findIndex(
    (word, at) => at > shellAt && !/^[-+]/.test(word) && !/^[-+][a-z]*o$/i.test(words[at - 1] ?? ''),
  )
  return words.slice(shellAt, operandAt).some((word) => /^-[a-z]*c/i.test(word)) ? operandAt : -1
}

function withVariables(code: string): string {
  const quoting = quotingOf(code)
  return code.replaceAll(PLACEHOLDER, (found, at: number) => {
    if (quoting[at] === 'literal' || quoting[at] === 'comment') return found
    const name = VARIABLES[found as Placeholder]
    // A number needs no quotes, and they are not allowed in arithmetic.
    return found === '{#}' && quoting[at] === 'none' ? `\${${name}}` : quotedVariable(name, quoting[at])
  })
}

/** Returns a reference to a variable that stays one word in a place with this quoting. */
function quotedVariable(name: string, quoting: Quoting | undefined): string {
  const variable = `\${${name}}`
  if (quoting === 'single') return `'"${variable}"'`
  return quoting === 'double' ? variable : `"${variable}"`
}
