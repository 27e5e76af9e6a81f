import { nearest } from '../../../../overlay/index.ts'
import type { Origin } from '../../draft.ts'
import { invalid, unsupported } from '../sbatch/index.ts'
import { unquote, type Line, type Translation } from './translation.ts'

/** Handlers by name. A key can list several names, separated by spaces. */
export type Handlers = Readonly<Record<string, (value: string, written: string) => void>>

/** The options of `qsub` or `bsub`. Each `=` after a name stands for one value. */
export interface OptionSyntax {
  readonly command: string
  readonly options: string
  /** The options that cannot be ignored, with the reason. */
  readonly refused: Readonly<Record<string, string>>
}

interface ParsedOption {
  readonly origin: Origin
  /** The option's values as written, with their quotes. */
  readonly written: string
  readonly problem?: string | undefined
}

export function lookUp<Value>(table: Readonly<Record<string, Value>>, name: string): Value | undefined {
  return Object.entries(table).find(([names]) => names.split(' ').includes(name))?.[1]
}

/** Passes each option to its handler. A valid option without one has no effect here. */
export function readOptionLines(
  lines: readonly Line[],
  syntax: OptionSyntax,
  job: Translation,
  handlers: Handlers,
): void {
  for (const { origin, written, problem } of lines.flatMap((line) => parseLine(line, syntax)))
    job.at(origin, () => {
      const name = origin.name.slice(1)
      const [refusal, handler] = [lookUp(syntax.refused, name), lookUp(handlers, name)]
      if (problem) throw invalid(problem)
      if (refusal) throw unsupported(refusal)
      if (handler) handler(unquote(written), written)
      else job.ignore()
    })
}

/** Passes each `NAME[=VALUE]` of a resource list to its handler. */
export function readResources(entries: readonly string[], job: Translation, handlers: Handlers): void {
  const { origin } = job
  for (const entry of entries.map((one) => one.trim()).filter(Boolean)) {
    const [, name = '', value = 'true'] = /^([^=]*)(?:=(.*))?$/s.exec(entry) ?? []
    const handler = lookUp(handlers, name.toLowerCase())
    const guess =
      name.length > 4 &&
      !handler &&
      nearest(
        name,
        Object.keys(handlers).flatMap((names) => names.split(' ')),
      )
    if (handler) job.at({ ...origin, name: `${origin.name} ${name}` }, () => handler(value, entry))
    else if (guess) job.note(`\`${entry}\` is ignored; did you mean \`${guess}\`?`)
    else job.ignoreSelector(entry)
    job.origin = origin
  }
}

/** Splits a directive into its options. Stops at the first problem. */
export function parseLine({ text, origin: start }: Line, { command, options }: OptionSyntax): ParsedOption[] {
  const counts = new Map(
    Array.from(options.matchAll(/(\w+)(=*)/g), ([, name, marks = '']) => [`-${name}`, marks.length]),
  )
  // A list may have spaces after its commas.
  const words = [...text.matchAll(/#.*|(?:,\s+(?=\w)|[^\s"']|"[^"]*"|'[^']*')+|["']/g)].filter(
    ([word]) => !word.startsWith('#'),
  )
  if (words.some(([word]) => word === '"' || word === "'"))
    return [{ origin: start, written: '', problem: 'unterminated quote' }]
  const parsed: ParsedOption[] = []
  for (let word = words.shift(); word; word = words.shift()) {
    const [whole] = word
    // `-lnodes=2` has an attached value, but `-nodes 2` is a mistake.
    const isAttached =
      !counts.has(whole) && counts.get(whole.slice(0, 2)) === 1 && (words[0]?.[0] ?? '-').startsWith('-')
    const origin = { ...start, column: start.column + word.index, name: whole.slice(0, isAttached ? 2 : 40) }
    const count = counts.get(origin.name)
    if (count === undefined) return [...parsed, { origin, written: '', problem: unknownOption(whole, command) }]
    const values = isAttached ? [whole.slice(2)] : words.splice(0, count).map(([value]) => value)
    parsed.push({
      origin,
      written: values.join(' '),
      problem: values.length < count ? 'this option is missing a value' : undefined,
    })
  }
  return parsed
}

function unknownOption(word: string, command: string): string {
  if (/^[\u2010-\u2015\u2212]/.test(word)) return 'this starts with a typographic dash; type `-`'
  return word.startsWith('-') ? `unknown ${command} option` : 'expected an option; quote a value that has spaces'
}
