import { nearest } from '../../../overlay/index.ts'
import type { Draft, Origin } from '../draft.ts'
import type { Directive } from './directives.ts'

/** The syntax of an sbatch option, and how it is handled if roost cannot translate it. */
interface Kind {
  readonly letter?: string
  readonly takes?: 'nothing' | 'maybe'
  /** If set, the option is ignored with this warning. */
  readonly note?: string
  /** If set, the option is rejected with this message, because ignoring it would change what runs or where. */
  readonly refused?: string
}

const NO_ACCOUNTS = 'ignored; there are no accounts, and a job belongs to the member who submits it'
const NO_QUEUES = 'there are no queues, so this is ignored; select nodes with `#ROOST where: ...`'
const WHERE = 'not supported; select nodes by their attributes with `#ROOST where: ...`'

const SBATCH_OPTIONS: Readonly<Record<string, Kind>> = {
  account: { letter: 'A', note: NO_ACCOUNTS },
  array: { letter: 'a' },
  begin: { letter: 'b', refused: 'a delayed start is not supported' },
  chdir: { letter: 'D' },
  comment: {},
  constraint: { letter: 'C', refused: WHERE },
  'cpus-per-task': { letter: 'c' },
  dependency: { letter: 'd' },
  error: { letter: 'e' },
  exclude: { letter: 'x', refused: WHERE },
  exclusive: {
    takes: 'maybe',
    refused: 'exclusive use of a node is not supported; request resources with `--cpus-per-task` and `--mem`',
  },
  export: {},
  gpus: { letter: 'G' },
  'gpus-per-node': {},
  gres: {},
  hold: { letter: 'H', takes: 'nothing', refused: 'not supported; submit the job and then run `roost hold`' },
  input: { letter: 'i' },
  'job-name': { letter: 'J' },
  licenses: { letter: 'L', refused: 'licence counting is not supported' },
  'mail-type': {},
  'mail-user': {},
  mem: {},
  'mem-per-cpu': {},
  'no-requeue': { takes: 'nothing' },
  nodelist: { letter: 'w', refused: WHERE },
  nodes: { letter: 'N' },
  ntasks: { letter: 'n' },
  'ntasks-per-node': {},
  'open-mode': {},
  output: { letter: 'o' },
  partition: { letter: 'p', note: NO_QUEUES },
  qos: { letter: 'q', note: NO_QUEUES },
  requeue: { takes: 'nothing' },
  reservation: {},
  time: { letter: 't' },
}

export interface OptionValue {
  readonly value: string
  readonly origin: Origin
}

/** Returns the options of all `#SBATCH` lines by long name. The last occurrence of an option wins. */
export function readOptions(directives: readonly Directive[], draft: Draft): Map<string, OptionValue> {
  const options = new Map<string, OptionValue>()
  for (const directive of directives) {
    const words = wordsOf(directive, draft)
    for (let at = 0; at < words.length; at++) {
      const { text, origin } = words[at]!
      const { name, value } = splitOption(text, origin, draft)
      const { takes, note, refused } = SBATCH_OPTIONS[name]!
      const named = { ...origin, name: `--${name}` }
      if (refused !== undefined) throw draft.unsupported(named, refused)
      if (takes === 'nothing' && value !== undefined) throw draft.fault(named, 'this option takes no value')
      const given = value ?? (takes === undefined ? words[++at]?.text : '')
      if (given === undefined) throw draft.fault(named, 'this option requires a value')
      if (note !== undefined) draft.note(named, note)
      options.set(name, { value: given, origin: named })
    }
  }
  return options
}

function splitOption(text: string, origin: Origin, draft: Draft): { name: string; value: string | undefined } {
  const [, long, , value] = /^--([\w-]+)(=([^]*))?$/.exec(text) ?? []
  if (long !== undefined) {
    if (Object.hasOwn(SBATCH_OPTIONS, long)) return { name: long, value }
    const guess = nearest(long, Object.keys(SBATCH_OPTIONS))
    throw draft.fault({ ...origin, name: `--${long}` }, 'unknown sbatch option', {
      hint:
        guess === undefined
          ? 'see docs/reference/formats.md for the supported options'
          : `did you mean \`--${guess}\`?`,
    })
  }
  const [, letter, rest] = /^-(\w)([^]*)$/.exec(text) ?? []
  const name = Object.keys(SBATCH_OPTIONS).find((one) => letter !== undefined && SBATCH_OPTIONS[one]!.letter === letter)
  if (name === undefined)
    throw draft.fault({ ...origin, name: text.slice(0, SHOWN_CHARS_MAX) }, 'unknown sbatch option')
  return { name, value: rest === '' ? undefined : rest }
}

const SHOWN_CHARS_MAX = 40

/** Splits a directive into shell words with their positions. A word that starts with `#` begins a comment. */
function wordsOf({ text, origin }: Directive, draft: Draft): { readonly text: string; readonly origin: Origin }[] {
  const words: { text: string; origin: Origin }[] = []
  const pattern = /\s*((?:[^\s"'\\]|\\.|"(?:[^"\\]|\\.)*"|'[^']*')+)/y
  while (text.slice(pattern.lastIndex).trim() !== '') {
    const start = pattern.lastIndex
    const word = pattern.exec(text)
    const column = origin.column + start + /^\s*/.exec(text.slice(start))![0].length
    if (!word) throw draft.fault({ ...origin, column }, 'unterminated quote')
    if (word[1]!.startsWith('#')) break
    words.push({ text: unquote(word[1]!), origin: { ...origin, column } })
  }
  return words
}

function unquote(word: string): string {
  return word.replaceAll(
    /"((?:[^"\\]|\\.)*)"|'([^']*)'|\\(.)/g,
    (_all, double?: string, single?: string, escaped?: string) =>
      double === undefined ? (single ?? escaped ?? '') : double.replaceAll(/\\(["\\$`])/g, '$1'),
  )
}
