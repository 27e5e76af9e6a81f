import { posix } from 'node:path'
import { asRoostError } from '../../../../overlay/index.ts'
import type { Dependency } from '../../../protocol/index.ts'
import type { Draft, Origin } from '../../draft.ts'
import type { ReadOptions } from '../../job-text.ts'
import { invalid, type OptionValue } from '../sbatch/index.ts'

/** The part of a directive after its prefix. */
export interface Line {
  readonly text: string
  readonly origin: Origin
}

/** The directives of one batch system. */
export interface Dialect {
  readonly system: string
  /** The prefix as shown in messages. */
  readonly name: string
  /** Matches the prefix of a line that looks like a directive. */
  readonly prefix: RegExp
  /** Whether the system also reads directives after the first command. */
  readonly readsWholeScript?: true
  /** Tells directives from ordinary comments, if the prefix alone cannot. */
  readonly isMeant?: (lines: readonly Line[]) => boolean
  /** Returns the directives of each job, if a script can describe several. */
  readonly split?: (lines: readonly Line[]) => readonly (readonly Line[])[]
  readonly read: (lines: readonly Line[], job: Translation) => void
}

export interface MemoryRequest {
  readonly bytes: number
  readonly per: 'job' | 'node' | 'task' | 'core'
}

/** Restates a job in sbatch's options, and holds the few things that those cannot express. */
export class Translation {
  readonly draft: Draft
  readonly invocation: ReadOptions
  /** sbatch options by long name. Each keeps the name and position of the directive that it came from. */
  readonly options = new Map<string, OptionValue>()
  /** The run-time variables, as shell text. */
  readonly variables: Record<string, string | undefined> = {}
  /** Shell commands that run once the variables are set. */
  readonly commands: string[] = []
  readonly exported = { all: false, names: [] as string[], values: {} as Record<string, string> }
  /** The submitter's variables that must not be exported. */
  readonly withheld: string[] = []
  readonly ignored: Origin[] = []
  /** Memory that is set aside, and memory beyond which the job is killed. */
  readonly memory: { reserved?: MemoryRequest; limit?: MemoryRequest } = {}
  /** The interpreter that the directives ask for. */
  shell: string | undefined
  /** A script that runs instead of the submitted one. */
  script: string | undefined
  /** Arguments for the script. */
  args: readonly string[] = []
  /** The directive that is being read. */
  origin: Origin

  constructor(draft: Draft, invocation: ReadOptions, origin: Origin) {
    this.draft = draft
    this.invocation = invocation
    this.origin = origin
  }

  /** The array's indexes, from the command line or the directives. */
  get indexes(): string | undefined {
    const { array, each } = this.invocation.overrides ?? {}
    return each ? '' : (array?.toString() ?? this.get('array'))
  }

  /** Reads one directive. A problem is recorded at its position, and reading continues. */
  at(origin: Origin, read: () => void): void {
    this.origin = origin
    try {
      read()
    } catch (thrown) {
      const error = asRoostError(thrown)
      if (error !== thrown) throw thrown
      this.draft.report(error.line ? error : this.draft.fault(origin, error.message, { code: error.code }))
    }
  }

  get(option: string): string | undefined {
    return this.options.get(option)?.value
  }

  set(option: string, value: string | number = ''): void {
    this.options.set(option, { value: String(value), origin: this.origin })
  }

  /** Sets or clears an option that has no value. */
  toggle(option: string, isOn: boolean): void {
    if (isOn) this.set(option)
    else this.options.delete(option)
  }

  note(text: string): void {
    this.draft.note(this.origin, text)
  }

  ignore(): void {
    this.ignored.push(this.origin)
  }

  /** Selects a queue if the grid defines it, and ignores the directive otherwise. */
  selectQueue(name: string): void {
    if (this.invocation.queues?.()?.some((queue) => queue.name === name)) this.set('partition', name)
    else this.ignore()
  }

  /** Warns about a resource or feature that only the original cluster defines. */
  ignoreSelector(text: string): void {
    this.note(`\`${text}\` is ignored; to choose nodes, add \`#ROOST where: ...\``)
  }

  limitTime(seconds: number): void {
    this.draft.set(['limits', 'time'], seconds || null, this.origin)
  }

  limitCpuTime(seconds: number): void {
    this.note('the limit applies to each process separately')
    if (seconds > 0) this.commands.push(`ulimit -t ${seconds}`)
  }

  /** Sets the mail types from letters: `a` for abort, `b` for begin and `e` for end. */
  mailOn(letters: string): void {
    if (!/^[abefjnps,]+$/.test(letters)) throw invalid('expected `n`, or some of the letters `a`, `b` and `e`')
    const types = Object.entries({ BEGIN: /b/, END: /e/, FAIL: /[af]/ }).filter(([, letter]) => letter.test(letters))
    this.set('mail-type', types.map(([type]) => type).join(',') || 'NONE')
  }

  /** Reads a comma-separated list of `NAME` and `NAME=VALUE`. Quotes protect commas. */
  exportList(list: string): void {
    for (const entry of list.match(/(?:"[^"]*"|'[^']*'|[^,])+/g) ?? []) this.exportOne(entry)
  }

  exportOne(entry: string): void {
    const [, name, value] = /^([A-Za-z_]\w*)(?:\s*=\s*(.*))?$/.exec(unquote(entry.trim())) ?? []
    if (name === undefined) throw invalid(`expected NAME or NAME=VALUE, got \`${entry}\``)
    if (value === undefined) this.exported.names.push(name)
    else this.exported.values[name] = value
  }

  /** Waits for a job, given by its id or by a name that may contain `*`. A name selects the submitter's own jobs. */
  waitFor(written: string, on: Dependency['on']): void {
    const [, id, element] = /^(\d+|@last|[0-9a-z]{26})(?:\[(\d*)\])?(?:\.[\w.-]+)?$/.exec(written) ?? []
    if (id !== undefined)
      return this.draft.append(['after'], { job: element ? `${id}_${element}` : id, on }, this.origin)
    if (!this.invocation.jobs) throw invalid('a job name can be resolved only at submission')
    const known = this.invocation.jobs()
    if (!known) return this.note(`cannot look up the jobs named \`${written}\``)
    const named = known.filter(({ name }) => posix.matchesGlob(name, written))
    const unfinished = named.filter(({ hasEnded }) => !hasEnded)
    if (named.length === 0 && on !== 'any') throw invalid(`none of your jobs is named \`${written}\``)
    if (named.length === 0) this.note(`none of your jobs is named \`${written}\`, so there is nothing to wait for`)
    for (const { id: job } of unfinished.length > 0 ? unfinished : named.slice(0, 1))
      this.draft.append(['after'], { job, on }, this.origin)
  }

  /** Gives a stream its default name, an sbatch pattern, if the directives name no file or only a directory. */
  defaultStream(stream: 'output' | 'error', name: string): void {
    const { value = '', origin = this.origin } = this.options.get(stream) ?? {}
    const { directory = '/', files } = this.invocation
    const isDirectory =
      /(^|\/)\.{0,2}$/.test(value) || files?.isDirectory(posix.resolve(directory, this.get('chdir') ?? '.', value))
    if (isDirectory) this.options.set(stream, { value: posix.join(value, name), origin })
  }

  /** Replaces the array index in the streams' names, if the job is not an array. */
  fillIndex(text: string): void {
    for (const [name, option] of this.options)
      if (this.indexes === undefined && /^(input|output|error)$/.test(name))
        this.options.set(name, {
          ...option,
          value: option.value.replaceAll(/%./g, (found) => (found === '%a' ? text : found)),
        })
  }

  /** Expands `~`, `$HOME`, `$USER` and the variables that name the submit directory. */
  expandPath(path: string): string {
    const { env, user, directory = '.' } = this.invocation
    return path
      .replace(/^[\w.-]*:/, '')
      .replace(/^(~|\$HOME|\$\{HOME\})(?=\/|$)/, (all) => env?.['HOME'] ?? all)
      .replace(/^\$\{?(PBS|SGE)_O_WORKDIR\}?/, () => directory)
      .replaceAll(/\$USER|\$\{USER\}/g, (all) => user ?? all)
  }

  /** Sets a stream's file. `placeholders` gives the sbatch pattern for each `$VARIABLE` that the system expands. */
  setStream(stream: string, path: string, placeholders: Readonly<Record<string, string>>): void {
    const pattern = Object.entries(placeholders).reduce(
      (text, [name, replacement]) => text.replaceAll(`\${${name}}`, replacement).replaceAll(`$${name}`, replacement),
      this.expandPath(path).replaceAll('%', '%%'),
    )
    if (pattern.includes('$')) this.note('other variables in this name are not expanded')
    this.set(stream, pattern)
  }
}

export function unquote(text: string): string {
  return text.replaceAll(/"([^"]*)"|'([^']*)'/g, '$1$2')
}
