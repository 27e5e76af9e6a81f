import { factor } from '../locations.ts'
import { shellWord, type Template } from '../shell.ts'
import { CLUSTER, NODE } from './macros.ts'

/** Shell text, with gaps for words that may differ from job to job. */
export type Command = readonly (string | { readonly word: string })[]

/** Builds one line of a command. Each interpolated string becomes one quoted word. */
export function line(texts: TemplateStringsArray, ...values: (string | readonly string[])[]): Command {
  const wordsOf = (value: string | readonly string[] = []): Command =>
    [value].flat().flatMap((word, at) => [at > 0 ? ' ' : '', { word }])
  return [...texts.flatMap((text, index) => [text, ...wordsOf(values[index])]), '\n']
}

/** Returns a key that is equal for commands that differ only in their words. */
export function shapeOf(command: Command): string {
  return command.map((part) => (typeof part === 'string' ? part : '\0')).join('')
}

const INDEX = '\uE003'
const VARIABLES: ReadonlyMap<string, string> = new Map([
  [CLUSTER, 'ROOST_JOB_NUMBER'],
  [NODE, 'ROOST_INDEX'],
  [INDEX, 'ROOST_ARRAY_INDEX'],
])

/**
 * Merges commands of the same shape into the command of an array. `table` must run first: it sets a variable for each
 * word that cannot be derived from the element's index.
 */
export function mergeCommands(
  commands: readonly Command[],
  indexes: readonly number[],
): { table: string; run: string } {
  const columns = new Map<string, { readonly variable: string; readonly values: readonly string[] }>()
  const rows = commands.map((command) => command.flatMap((part) => (typeof part === 'string' ? [] : part.word)))
  const merge = (position: number): string => {
    const words = rows.map((row) => row[position] ?? '')
    const pattern = indexPattern(words, indexes)
    if (pattern !== undefined) return shellWord(templateOf(pattern))
    const { prefix, suffix, middles } = factor(words)
    const key = JSON.stringify(middles)
    const column = columns.get(key) ?? { variable: `_item${columns.size + 1}`, values: middles }
    columns.set(key, column)
    return shellWord([...templateOf(prefix), { variable: column.variable }, ...templateOf(suffix)])
  }
  let position = 0
  const run = (commands[0] ?? []).map((part) => (typeof part === 'string' ? part : merge(position++))).join('')
  const cases = indexes.map((index, row) => {
    const assignments = [...columns.values()].map(
      ({ variable, values }) => `${variable}=${shellWord(templateOf(values[row] ?? ''))}`,
    )
    return `${index}) ${assignments.join(' ')};;\n`
  })
  return { run, table: columns.size === 0 ? '' : `case $ROOST_ARRAY_INDEX in\n${cases.join('')}esac\n` }
}

/** Returns a text with `INDEX` marks that yields all the words, if there is one. */
function indexPattern(words: readonly string[], indexes: readonly number[]): string | undefined {
  const [first = [], last = []] = [words[0], words.at(-1)].map((word) => word?.split(/(\d+)/))
  const pattern = first.map((token, at) => (token === last[at] ? token : INDEX)).join('')
  return words.every((word, row) => word === pattern.replaceAll(INDEX, String(indexes[row]))) ? pattern : undefined
}

function templateOf(text: string): Template {
  return text
    .split(/([\uE000-\uE003])/)
    .filter(Boolean)
    .map((part) => {
      const variable = VARIABLES.get(part)
      return variable === undefined ? part : { variable }
    })
}
