import { BoundedMap, nearest } from '../../../../overlay/index.ts'
import { malformedJob } from '../fields/index.ts'
import { RUN_ITEM } from './each.ts'
import { mayRunCommand, ShellCode, useInArgument, type Use } from './item-uses.ts'
import { takesMoreWords, type Quoting } from './shell-text.ts'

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

/** How many commands keep their analysis. */
const CODES = new BoundedMap<string, ShellCode>(8)
/** At most 18 digits, which every shell's integers hold. */
const WHOLE_NUMBER = /^[-+]?\d{1,18}$/
/** The values that are harmless in each use, and the problem with the others. */
const ACCEPTED: Readonly<Record<Exclude<Use, 'word'>, readonly [RegExp, string]>> = {
  arithmetic: [WHOLE_NUMBER, 'is used in arithmetic, but is not a whole number'],
  number: [WHOLE_NUMBER, 'is used in arithmetic, but is not a whole number'],
  code: [/^[\p{L}\p{N}_.,:/=+%@-]*$/u, 'is part of code that another program runs, but is not a plain word'],
  'quoted-code': [/^[^'"`$\\\n{]*$/, 'is part of code that another program runs, but has special characters'],
}

/** A command whose placeholders are being replaced with the values of one item or row. */
class Expansion {
  readonly #template: Run
  readonly #label: string

  /** `label` names the item in errors. Throws if its `text` could run as a command. */
  constructor(template: Run, text: string, label: string) {
    this.#template = template
    this.#label = label
    if (mayRunCommand(text, [template].flat()))
      throw malformedJob(
        ['run'],
        `${label} has a command inside it, which the shell's arithmetic could run; remove that item`,
      )
  }

  /** Returns the text that stands for a value in shell code. `variable` holds the value. */
  inCode(code: ShellCode, { found, at, value }: Place, variable: string): string {
    const use = code.useAt(at, at + found.length)
    this.#require(use, found, value)
    if (use !== 'arithmetic') return quotedVariable(variable, code.quoting[at])
    // Arithmetic allows no quotes, and takes a number with a leading zero for an octal one.
    return code.continuesWord(at) ? value : value.replace(/(?<=^[-+]?)0+(?=\d)/, '')
  }

  /** Returns the text that stands for a value in word `wordAt` of a list. */
  inArgument(wordAt: number, { found, at, value }: Place): string {
    const words = [this.#template].flat()
    const scriptAt = scriptIndex(words)
    this.#require(useInArgument([...words.slice(0, wordAt), words[wordAt] ?? ''], at), found, value)
    const isParameter = scriptAt !== -1 && wordAt > scriptAt && (words[wordAt] ?? found) === found
    if (isParameter && shellCodeOf(words[scriptAt]!).evaluates(String(wordAt - scriptAt - 1)))
      this.#require('number', found, value)
    return value
  }

  /** Throws if the command's own arithmetic reads one of these variables, and that is not a number. */
  checkVariables(env: Readonly<Record<string, string>>): void {
    const template = this.#template
    const text = typeof template === 'string' ? template : template[scriptIndex(template)]
    if (!text?.includes('ROOST_ITEM')) return
    for (const [name, value] of Object.entries(env))
      if (shellCodeOf(text).evaluates(name)) this.#require('number', `$${name}`, value)
  }

  #require(use: Use, found: string, value: string): void {
    if (use === 'word' || ACCEPTED[use][0].test(value)) return
    const advice = use.endsWith('code') ? '; pass it to that code as an argument' : ''
    throw malformedJob(['run'], `${found} ${ACCEPTED[use][1]} in ${this.#label}${advice}`)
  }
}

/** A placeholder, its position in a word, and its value. */
interface Place {
  readonly found: string
  readonly at: number
  readonly value: string
}

/**
 * Returns the command and the extra variables for one item. In shell code, a placeholder becomes a quoted variable, so
 * that the shell never parses the item. Throws `JOB_MALFORMED` if the command has no place for the item, or would
 * evaluate it (item-uses.ts).
 */
export function commandForItem(
  template: Run,
  { item, index }: { readonly item: string; readonly index: number },
  argumentsCount?: number,
): ItemCommand {
  const env = variablesOf(item, index)
  if (template === RUN_ITEM) return { run: item, env }
  const words = typeof template === 'string' ? [] : template
  const first = words.length - Math.min(argumentsCount ?? Infinity, words.length)
  const complete = typeof template === 'string' || words.slice(first).some(mentionsItem) ? template : [...words, '{}']
  const expansion = new Expansion(complete, item, `item ${index}`)
  expansion.checkVariables(env)
  const expand = (word: string, wordAt: number, isCode: boolean): string =>
    word.replaceAll(PLACEHOLDER, (found, at: number) => {
      const variable = VARIABLES[found as Placeholder]
      const place = { found, at, value: env[variable] }
      if (!isCode) return expansion.inArgument(wordAt, place)
      const code = shellCodeOf(word)
      return code.isInert(at) ? found : expansion.inCode(code, place, variable)
    })
  if (typeof complete === 'string') {
    if (mentionsItem(complete)) return { run: expand(complete, 0, true), env }
    if (takesMoreWords(complete)) return { run: expand(`${complete.trimEnd()} {}`, 0, true), env }
    throw malformedJob(['run'], 'write {} where the item belongs in the command')
  }
  const scriptAt = scriptIndex(complete)
  return { run: complete.map((word, at) => (at < first ? word : expand(word, at, at === scriptAt))), env }
}

/**
 * Returns the command and the extra variables for one row of a table. As with an item, a shell never parses a cell.
 * Throws `JOB_MALFORMED` if the command names an unknown column, has no place for the cells, or would evaluate one.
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
  const expansion = new Expansion(template, cells.join(''), `row ${index}`)
  expansion.checkVariables(env)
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
  const expand = (word: string, wordAt: number, isCode: boolean): string =>
    word.replaceAll(BRACES, (found, escaped: string | undefined, text: string, at: number) => {
      const code = isCode ? shellCodeOf(word) : undefined
      if (code?.isInert(at)) return found
      if (escaped !== undefined) return `{${escaped}}`
      const value = valueOf(text)
      if (value === undefined) return found
      const variable = store(value)
      const place = { found, at, value }
      return code ? expansion.inCode(code, place, variable) : expansion.inArgument(wordAt, place)
    })
  if (typeof template === 'string') {
    const run = expand(template, 0, true)
    if (usedCount > 0 || run.includes('ROOST_ITEM')) return { run, env }
    if (takesMoreWords(run)) {
      const head = run.trimEnd()
      const code = shellCodeOf(`${head} {}`)
      const added = cells.map((value) =>
        expansion.inCode(code, { found: '{}', at: head.length + 1, value }, store(value)),
      )
      return { run: [head, ...added].join(' '), env }
    }
    throw malformedJob(['run'], `write a placeholder such as {${columns[0]}} where a cell belongs in the command`)
  }
  const first = template.length - Math.min(argumentsCount ?? Infinity, template.length)
  const scriptAt = scriptIndex(template)
  const run = template.map((word, at) => (at < first ? word : expand(word, at, at === scriptAt)))
  if (usedCount > 0 || template.slice(first).some((word) => word.includes('ROOST_ITEM'))) return { run, env }
  if (scriptAt === -1 && scriptIndex([...template, '']) !== -1)
    throw malformedJob(['run'], 'a cell cannot be shell code; use a file of commands')
  const added = cells.map((value, at) =>
    expansion.inArgument(run.length + at, { found: `{${columns[at]}}`, at: 0, value }),
  )
  return { run: [...run, ...added], env }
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

/** Analyses shell code. The result is kept, because every item of a job needs the same. */
function shellCodeOf(text: string): ShellCode {
  const code = CODES.get(text) ?? new ShellCode(text)
  CODES.set(text, code)
  return code
}

/** Returns a reference to a variable that stays one word in a place with this quoting. */
function quotedVariable(name: string, quoting: Quoting | undefined): string {
  const variable = `\${${name}}`
  if (quoting === 'single') return `'"${variable}"'`
  return quoting === 'double' ? variable : `"${variable}"`
}
