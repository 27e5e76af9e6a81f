import { quotingOf, type Quoting } from './shell-text.ts'

/**
 * Quotes keep an item from the shell's parser, but not from whatever evaluates a word afterwards: arithmetic, `eval` and
 * other interpreters. This file finds those places, so that only items which are harmless there are accepted. Bash has
 * too many ways into arithmetic to follow them all, so `mayRunCommand` guards the one way out of it.
 */

/**
 * What becomes of a value:
 * - `word`: it stays text.
 * - `arithmetic`: it is part of an expression.
 * - `number`: it is stored in a variable that an expression uses.
 * - `code`, `quoted-code`: it is part of another program's source, outside or inside that language's quotes.
 */
export type Use = 'word' | 'arithmetic' | 'number' | 'code' | 'quoted-code'

/** How far the text around a place is examined. */
const CONTEXT_CHARS_MAX = 500
/** How many assignments a value is followed through. */
const HOPS_MAX = 3
/** How many mentions of a variable are examined. */
const MENTIONS_MAX = 50

const COMPARISON = '-(?:eq|ne|lt|le|gt|ge)'
const COMMAND = String.raw`(?:^|[\s;&|(])`
const SAME_COMMAND = String.raw`[^;&|\n]*$`
/** The text before an operand of `$[ ]`, `${x:offset}`, `let` and `declare -i`. */
const BEFORE_ARITHMETIC = new RegExp(
  [
    String.raw`\$\[[^\]]*$`,
    String.raw`\$\{[\w@*]+(?:\[[^\]]*\])?:(?![-=+?])[^{}]*$`,
    String.raw`(?:^|[;&|({\n]|\b(?:if|then|else|do|while|until) )\s*(?:let|(?:declare|typeset|local) +-\w*i\w*) ${SAME_COMMAND}`,
  ].join('|'),
)
const INTERPRETER = String.raw`(?:^|[\s;&|(/])(?:(?:(?:ba|da|k|z|a)?sh|python[\d.]*) +(?:-\S+ +)*-\w*c|(?:perl|ruby|node|Rscript|R|julia) +(?:-\S+ +)*-\w*[eE])`
/** The text before a place in the source that an interpreter gets as its argument. */
const BEFORE_SOURCE = new RegExp(String.raw`${INTERPRETER} +(\S*)$`)
/** The text before an argument of a command that joins its arguments into shell code. */
const BEFORE_JOINED = new RegExp(
  String.raw`(?:^|[;&|({\n]|\b(?:then|else|do|exec) )\s*(?:eval|ssh +\S+) (${SAME_COMMAND})`,
)

/** The text before and after something that is printed into a shell's input. */
const BEFORE_PRINTED = new RegExp(String.raw`${COMMAND}(?:echo|printf) ${SAME_COMMAND}`)
const AFTER_PIPED = /^[^;&|\n]*\| *(?:ba|da|k|z|a)?sh(?: +-[a-bd-z]+)* *(?:$|[;&|)>\n])/

const SUBSTITUTION = /[$<>]\(|\$\{|`/
/** Matches code with a subscript that comes from a variable or a command. */
const COMPUTED_SUBSCRIPT = /\w\[[^\]\s]{0,80}\$/
/** Matches code that may evaluate a value as arithmetic or as a variable's name, or that calls a script which may. */
const EVALUATION =
  /\(\(|\[\[|\$\[|\w\[|=\(|\$\{(?:!|[\w@*]+:(?![-=+?]))| -v |\b(?:let|declare|typeset|local|read|unset|eval|source|(?:ba)?sh (?!-))\b|\.(?:ba)?sh\b|ROOST_SANDBOX\/\$1/

/** Returns whether a command's words may run a command in `value`. Arithmetic does that only in an array's subscript. */
export function mayRunCommand(value: string, words: readonly string[]): boolean {
  if (!SUBSTITUTION.test(value)) return false
  const code = words.join(' ')
  const bracketAt = value.indexOf('[')
  const hasSubscript = bracketAt !== -1 && SUBSTITUTION.test(value.slice(bracketAt))
  return hasSubscript ? EVALUATION.test(code) : COMPUTED_SUBSCRIPT.test(code)
}

/** Returns the use of a value at `at` in the last of a program's `words`. */
export function useInArgument(words: readonly string[], at: number): Use {
  const before = words.slice(0, -1).join(' ').slice(-CONTEXT_CHARS_MAX)
  const isSource = BEFORE_SOURCE.test(`${before} `) || (words.length > 2 && /(?:^|\/)ssh$/.test(words[0]!))
  return isSource ? useInSource(words.at(-1)!.slice(0, at)) : 'word'
}

function useInSource(before: string): Use {
  const quoting = quotingOf(`${before}x`).at(-1)
  return quoting === 'single' || quoting === 'double' ? 'quoted-code' : 'code'
}

/** Shell code in which the uses of values can be looked up. */
export class ShellCode {
  readonly quoting: readonly Quoting[]
  readonly #code: string
  /** The code with `_` for what is not syntax, and `+` for the spaces and separators between double quotes. */
  readonly #bare: string
  readonly #uses = new Map<number, Use>()
  readonly #evaluated = new Map<string, boolean>()

  constructor(code: string) {
    this.#code = code
    this.quoting = quotingOf(code)
    this.#bare = code.replaceAll(/./gs, (char, at: number) => {
      if (this.quoting[at] === 'double') return /[\s;&|]/.test(char) ? '+' : char
      return this.quoting[at] === 'none' ? char : '_'
    })
  }

  /** Returns the use of a placeholder that spans from `start` to `end`. */
  useAt(start: number, end: number): Use {
    const known = this.#uses.get(start)
    if (known) return known
    const direct = this.#isArithmetic(start, end) ? 'arithmetic' : this.#useInOtherCode(start, end)
    const use = direct === 'word' && this.#isStoredForArithmetic(start, end, HOPS_MAX) ? 'number' : direct
    this.#uses.set(start, use)
    return use
  }

  /** Returns whether a place is escaped or in a comment, so that it holds no placeholder. */
  isInert(at: number): boolean {
    return this.quoting[at] === 'literal' || this.quoting[at] === 'comment'
  }

  /** Returns whether a place directly follows a digit or a base, as in `16#`. */
  continuesWord(at: number): boolean {
    return /[\w#}]/.test(this.#code.charAt(at - 1))
  }

  /** Returns whether arithmetic uses a variable or a positional parameter. */
  evaluates(name: string, hopsLeft = HOPS_MAX): boolean {
    const isEvaluated = this.#evaluated.get(name) ?? this.#findEvaluation(name, hopsLeft)
    this.#evaluated.set(name, isEvaluated)
    return isEvaluated
  }

  #findEvaluation(name: string, hopsLeft: number): boolean {
    if (!this.#code.includes(name)) return false
    const unexpanded = /^\d/.test(name) ? '' : String.raw`|(?<![\w$#{]|\s-)${name}\b(?!=[^=])`
    const mentions = [...this.#code.matchAll(new RegExp(String.raw`\$${name}\b|\$\{${name}\}${unexpanded}`, 'g'))]
    return mentions.slice(0, MENTIONS_MAX).some(({ index, 0: text }) => {
      const end = index + text.length
      if (this.#isArithmetic(index, end)) return true
      return text.startsWith('$') && this.#isStoredForArithmetic(index, end, hopsLeft)
    })
  }

  /** Checks for `NAME=VALUE`, if nothing else assigns to that variable. */
  #isStoredForArithmetic(start: number, end: number, hopsLeft: number): boolean {
    const { before, after } = this.#around(start, end)
    const [, name] = new RegExp(String.raw`${COMMAND}([A-Za-z_]\w*)=["']?$`).exec(before) ?? []
    if (name === undefined || hopsLeft === 0 || !/^["_]?(?:[\s;&|)]|$)/.test(after)) return false
    if (new RegExp(String.raw`\b(?:declare|typeset|local) +-\w*i\w* (?:\w+ )*${name}\b`).test(this.#bare)) return true
    const assignments = this.#bare.match(new RegExp(String.raw`${COMMAND}${name}=(?!\$\(\()`, 'g')) ?? []
    return assignments.length === 1 && this.evaluates(name, hopsLeft - 1)
  }

  #isArithmetic(start: number, end: number): boolean {
    if (this.isInert(start)) return false
    const { before, after, isInParentheses } = this.#around(start, end)
    if (isInParentheses || BEFORE_ARITHMETIC.test(before)) return true
    const isSubscript =
      /\$\{[#!]?\w+\[[^\]]*$/.test(before) || (/[\w(]\[[^\]\s]*$/.test(before) && /^[^\]\s]*\]\+?=/.test(after))
    // The subscripts of an associative array are text.
    if (isSubscript) return !/ -\w*A/.test(this.#bare)
    return (
      before.lastIndexOf('[[ ') > before.lastIndexOf(']]') &&
      (new RegExp(String.raw` ${COMPARISON} +\S*$`).test(before) ||
        new RegExp(String.raw`^\S* +${COMPARISON} `).test(after))
    )
  }

  #useInOtherCode(start: number, end: number): Use {
    const { before, after } = this.#around(start, end)
    if (BEFORE_PRINTED.test(before) && AFTER_PIPED.test(after)) return 'code'
    const [, source] = BEFORE_SOURCE.exec(before) ?? BEFORE_JOINED.exec(before) ?? []
    if (source === undefined) return 'word'
    const written = this.#code.slice(start - source.length, start)
    const quoting = this.quoting[start]
    // The other program sees what is left once this shell has removed its own quotes.
    const opening = this.quoting.slice(start - source.length, start).lastIndexOf('none')
    const inner = quoting === 'none' ? '' : written.slice(opening + 1).replaceAll('\\"', '"')
    const isArithmetic = new ShellCode(`${inner}x`).#isArithmetic(inner.length, inner.length + 1)
    return isArithmetic && /sh |eval /.test(before) ? 'arithmetic' : useInSource(inner)
  }

  /** Returns the text around a place, within its command substitution, and whether it is between `((` and `))`. */
  #around(start: number, end: number): { before: string; after: string; isInParentheses: boolean } {
    const bare = this.#bare
    const open: { readonly isArithmetic: boolean; readonly from: number }[] = []
    for (const { index: at, 0: char } of bare.slice(0, start).matchAll(/[()`]/g)) {
      const outer = open.at(-1) ?? { isArithmetic: false, from: 0 }
      const isSubstitution = char === '`' || bare[at - 1] === '$'
      if (char === ')' ? this.quoting[at] === 'none' : char === '`' && bare[outer.from - 1] === '`') open.pop()
      else if (char === ')' || (!isSubstitution && this.quoting[at] !== 'none')) continue
      else if (bare[at + 1] === '(') open.push({ isArithmetic: true, from: outer.from })
      else open.push(isSubstitution ? { isArithmetic: false, from: at + 1 } : outer)
    }
    const { isArithmetic = false, from = 0 } = open.at(-1) ?? {}
    return {
      before: bare.slice(Math.max(from, start - CONTEXT_CHARS_MAX), start),
      after: bare.slice(end, end + CONTEXT_CHARS_MAX),
      isInParentheses: isArithmetic,
    }
  }
}
