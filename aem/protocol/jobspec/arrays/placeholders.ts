import { malformedJob } from '../fields/index.ts'
import { quotingOf, takesMoreWords } from './shell-text.ts'

type Run = string | readonly string[]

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
const SHELL = /(?:^|\/)(?:ba|da|k|z|a)?sh$/

/**
 * Returns the command and the extra variables for one item. In shell code, a placeholder becomes a quoted variable, so
 * that the shell never parses the item. Throws `JOB_MALFORMED` if the command has no place for the item.
 */
export function commandForItem(
  template: Run,
  { item, index }: { readonly item: string; readonly index: number },
  argumentsCount?: number,
): { readonly run: Run; readonly env: Readonly<Record<string, string>> } {
  const slash = item.lastIndexOf('/')
  const name = item.slice(slash + 1)
  const stem = name.replace(/(?<=.)\.[^.]*$/s, '')
  const env = {
    ROOST_ITEM: item,
    ROOST_ITEM_ROOT: item.slice(0, slash + 1) + stem,
    ROOST_ITEM_NAME: name,
    ROOST_ITEM_DIR: slash === -1 ? '.' : item.slice(0, slash) || '/',
    ROOST_ITEM_STEM: stem,
    ROOST_ARRAY_INDEX: String(index),
  }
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
    const variable = `\${${VARIABLES[found as Placeholder]}}`
    if (quoting[at] === 'single') return `'"${variable}"'`
    if (quoting[at] === 'double') return variable
    if (quoting[at] !== 'none') return found
    // A number needs no quotes, and they are not allowed in arithmetic.
    return found === '{#}' ? variable : `"${variable}"`
  })
}
