// Derives a job's default name from its command. Every member sees the name, so no variable's value may end up in it.

import { NAME_CHARS_MAX } from './limits.ts'

/** A word with `=` before any `/`. That includes `A+=1`, and the names that only `env` accepts. */
const ASSIGNMENT = /^[^/]*=/
/** Commands whose arguments are all variables. */
const DECLARATION = /^(export|declare|typeset|local|readonly)$/
/** The options of `env` whose value is the next word. */
const ENV_OPTION = /^(-[iv0]*[uCa]|--unset|--chdir|--argv0)$/
const CLOSERS: Readonly<Record<string, string>> = { "'": "'", '"': '"', '`': '`', '(': ')', '{': '}' }

/** Returns the name of the first program in a command, after any variable assignments. */
export function defaultNameOf(run: string | readonly string[]): string {
  const program = firstProgramOf(typeof run === 'string' ? simpleCommandsOf(run) : [run])
  const [word = ''] = typeof run === 'string' && program.includes('$') ? program.split(/\s/, 1) : [program]
  const name = word.slice(word.lastIndexOf('/') + 1)
  // Avoid Unicode classes if possible: compiling them adds 1 ms to a command.
  const plain = /^[\w.-]*$/.test(name) ? name : name.replaceAll(/[^\p{L}\p{N}._-]/gu, '')
  return plain.slice(0, NAME_CHARS_MAX) || 'job'
}

function firstProgramOf(commands: Iterable<readonly string[]>): string {
  for (const words of commands) {
    const [program] = withoutAssignments(words)
    if (program !== undefined) return program
  }
  return ''
}

/** Returns whether the first word of a command contains `=`. */
export function startsWithAssignment(run: string | readonly string[]): boolean {
  return typeof run === 'string' ? /^\s*[^\s=]*=/.test(run) : (run[0]?.includes('=') ?? false)
}

/** Returns a simple command from its program on, or nothing if it only sets variables. */
export function withoutAssignments(words: readonly string[]): readonly string[] {
  let envAt: number | undefined
  for (let at = 0; at < words.length; at++) {
    const word = words[at]!
    if (DECLARATION.test(word)) return []
    if (/(^|\/)env$/.test(word) && !ASSIGNMENT.test(word)) envAt = at
    else if (envAt !== undefined && ENV_OPTION.test(word)) at++
    else if (!ASSIGNMENT.test(word) && !(envAt !== undefined && word.startsWith('-'))) return words.slice(at)
  }
  return envAt === undefined ? [] : [words[envAt]!]
}

/** Splits shell code into commands and their unquoted words. A substitution or an unclosed quote stays in one word. */
export function* simpleCommandsOf(code: string): Generator<string[]> {
  const words: string[] = []
  const closers: string[] = []
  let word = ''
  const endWord = (): void => {
    if (word !== '') words.push(word)
    word = ''
  }
  for (let at = 0; at < code.length; at++) {
    const char = code[at]!
    const closer = closers.at(-1)
    const isQuote = char === '"' || char === "'"
    if (char === closer) {
      closers.pop()
      if (!isQuote || closers.length > 0) word += char
    } else if (closer === "'") word += char
    else if (char === '\\') word += code[++at]?.replace('\n', '') ?? ''
    else if (opens(char, closer, word)) {
      if (!isQuote || closers.length > 0) word += char
      closers.push(CLOSERS[char]!)
    } else if (closer !== undefined || !/[\s;&|()]/.test(char)) word += char
    else {
      endWord()
      if (/[\n;&|()]/.test(char)) yield words.splice(0)
    }
  }
  endWord()
  yield words
}

/** Returns whether a character starts a quotation, a substitution or an array's value. */
function opens(char: string, closer: string | undefined, word: string): boolean {
  if (char === '"' || char === '`') return true
  if (char === "'") return closer !== '"'
  if (char !== '(' && char !== '{') return false
  return word.endsWith('$') || (char === '(' && closer !== '"' && word !== '')
}
