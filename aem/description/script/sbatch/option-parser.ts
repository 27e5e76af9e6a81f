import { nearest } from '../../../../overlay/index.ts'
import type { Draft, Origin } from '../../draft.ts'
import type { Directive } from '../directives.ts'
import type { Invocation } from '../../invocation.ts'
import { INPUT_VARIABLES, optionsNamed, SBATCH_OPTIONS, type OptionSpec } from './option-table.ts'
import { Options, type OptionValue } from './options.ts'

interface Word {
  readonly text: string
  readonly origin: Origin
}

const SHOWN_CHARS_MAX = 40
export const MEMORY_OPTIONS = ['mem', 'mem-per-cpu', 'mem-per-gpu'] as const
/** Options that exclude each other. One from a source of higher precedence replaces the others. */
const ALTERNATIVES: readonly (readonly string[])[] = [MEMORY_OPTIONS, ['cpus-per-task', 'cpus-per-gpu']]

/** Reads options from directives, `SBATCH_` variables and the command line, in rising precedence. */
export function parseOptions(
  directives: readonly Directive[],
  draft: Draft,
  { env = {}, sbatch = [] }: Invocation,
  translated: ReadonlyMap<string, OptionValue> = new Map(),
): Options {
  const options = new Options(draft)
  for (const [name, option] of translated) options.set(name, option)
  const sources = [
    directives.flatMap((directive) => options.attempt(() => wordsOf(directive, draft)) ?? []),
    Object.entries(INPUT_VARIABLES).flatMap(([variable, name]) => variableWords(variable, name, env[variable])),
    sbatch.map((text) => outsideWord('command line', text)),
  ]
  for (const words of sources) {
    const given = parseWords(words, options)
    for (const group of ALTERNATIVES)
      if (given.some(([{ name }]) => group.includes(name))) for (const name of group) options.delete(name)
    for (const [spec, option] of given) store(options, spec, option)
  }
  return options
}

function store(options: Options, { name, value }: OptionSpec, option: OptionValue): void {
  const earlier = options.get(name)
  if (name === 'requeue') options.delete('no-requeue')
  if (value === 'required' && option.value === '') options.delete(name)
  // Mail types add up. For other options, the last occurrence wins.
  else if (name === 'mail-type' && earlier && !/^none$/i.test(option.value))
    options.set(name, { ...option, value: `${earlier.value},${option.value}` })
  else options.set(name, option)
}

/** Parses words as `getopt_long` does. After an error, it skips to the next option. */
function parseWords(words: readonly Word[], options: Options): [OptionSpec, OptionValue][] {
  const given: [OptionSpec, OptionValue][] = []
  const pending = words.toReversed()
  for (let word = pending.pop(); word; word = pending.pop()) {
    if (word.text === '--' && pending.length === 0) break
    const current = word
    const option = options.attempt(() => parseOption(current, pending, options.draft))
    if (option) given.push(option)
    else while (pending.at(-1)?.origin.line === word.origin.line && !pending.at(-1)?.text.startsWith('-')) pending.pop()
  }
  return given
}

/** Parses one option. `pending` is the stack of following words, from which it may take a value. */
function parseOption(word: Word, pending: Word[], draft: Draft): [OptionSpec, OptionValue] {
  const [, long, assigned] = /^--([^=]+)(?:=([^]*))?$/.exec(word.text) ?? []
  const spec = long === undefined ? shortOption(word, draft) : longOption(long, word.origin, draft)
  const origin = { ...word.origin, name: `--${spec.name}` }
  const attached = long === undefined ? word.text.slice(2) || undefined : assigned
  if (spec.value === 'none' && attached !== undefined) {
    if (long !== undefined) throw draft.fault(origin, 'this option takes no value')
    pending.push({ ...word, text: `-${attached}` })
    return [spec, { value: '', origin }]
  }
  if (spec.value !== 'required' || attached !== undefined) return [spec, { value: attached ?? '', origin }]
  const next = pending.at(-1)
  if (!next) throw draft.fault(origin, 'this option requires a value')
  // sbatch would take the next line's option as the value, which is never what the author meant.
  const isBlank = next.origin.line !== origin.line && next.text.startsWith('-')
  if (isBlank) draft.note(origin, 'ignored because it has no value')
  else pending.pop()
  return [spec, { value: isBlank ? '' : next.text, origin }]
}

function longOption(written: string, position: Origin, draft: Draft): OptionSpec {
  const matches = optionsNamed(written)
  if (matches.length === 1) return matches[0]!
  const origin = { ...position, name: `--${written.slice(0, SHOWN_CHARS_MAX)}` }
  if (matches.length > 1)
    throw draft.fault(origin, `ambiguous; it could mean ${matches.map(({ name }) => `--${name}`).join(', ')}`)
  if (written.startsWith('container-'))
    throw draft.unsupported(origin, 'Pyxis options are not supported; use `#ROOST container: docker://IMAGE`')
  const guess = nearest(
    written,
    SBATCH_OPTIONS.map(({ name }) => name),
  )
  throw draft.fault(origin, `unknown sbatch option${guess === undefined ? '' : `; did you mean \`--${guess}\`?`}`)
}

function shortOption({ text, origin }: Word, draft: Draft): OptionSpec {
  const spec = SBATCH_OPTIONS.find(({ letter }) => letter !== undefined && text.startsWith(`-${letter}`))
  if (spec) return spec
  const named = { ...origin, name: text.slice(0, SHOWN_CHARS_MAX) }
  if (/^(hetjob|packjob)$/i.test(text))
    throw draft.unsupported(named, 'heterogeneous jobs are not supported; request the same resources on every node')
  if (/^[\u2010-\u2015\u2212]/.test(text))
    throw draft.fault(named, 'this starts with a typographic dash; type `-` or `--`')
  throw draft.fault(
    named,
    text.startsWith('-')
      ? 'unknown sbatch option'
      : 'expected an option; quote a value that has spaces, and start a comment with `#`',
  )
}

/** Splits a directive into words as sbatch does. Unlike in a shell, `#` starts a comment even inside a word. */
function wordsOf({ text, origin }: Directive, draft: Draft): Word[] {
  const words: Word[] = []
  for (const { 0: word, index } of text.matchAll(/(?:[^\s"'\\#]|\\.|"(?:[^"\\]|\\.)*"|'[^']*')+|["'#]/g)) {
    const position = { ...origin, column: origin.column + index }
    if (word === '#') break
    if (word === '"' || word === "'") throw draft.fault(position, 'unterminated quote')
    const unquoted = word.replaceAll(/"((?:[^"\\]|\\.)*)"|'([^']*)'|\\./g, (all, double?: string, single?: string) =>
      (double ?? single ?? all).replaceAll(/\\(.)/g, '$1'),
    )
    words.push({ text: unquoted, origin: position })
  }
  return words
}

function variableWords(variable: string, name: string, value: string | undefined): Word[] {
  if (value === undefined) return []
  const isFlag = optionsNamed(name)[0]?.value === 'none' || name === 'requeue'
  if (isFlag && !/^(|yes|0*[1-9]\d*)$/i.test(value)) return []
  return [outsideWord(variable, isFlag ? `--${name}` : `--${name}=${value}`)]
}

function outsideWord(source: string, text: string): Word {
  return { text, origin: { line: 0, column: 1, name: text, source: { file: source, text } } }
}
