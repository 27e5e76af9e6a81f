import { mergeFields, type JobFields } from '../../../protocol/index.ts'
import type { Draft } from '../../draft.ts'
import type { ReadOptions } from '../../job-text.ts'
import { exports } from '../batch.ts'
import { readSbatch, type SlurmScript } from '../sbatch/index.ts'
import { GRID_ENGINE } from './grid-engine.ts'
import { LOAD_LEVELER } from './load-leveler.ts'
import { LSF } from './lsf.ts'
import { PBS } from './pbs.ts'
import { Translation, type Dialect, type Line } from './translation.ts'

const DIALECTS = [PBS, GRID_ENGINE, LSF, LOAD_LEVELER]
/** Directives that are only reported. */
const UNTRANSLATED = [
  { system: 'OAR', name: '#OAR', prefix: /^\s*#OAR(?=\s+-)/ },
  { system: 'LSF', name: '# BSUB', prefix: /^#\s+BSUB(?=\s+-)/ },
]

/** Matches a call of a program that exists only on the original cluster. */
const CLUSTER_COMMAND =
  /^(?:[^#]*[;&|(`])?\s*(?:time )?(aprun|blaunch|jsrun|mpirun\.lsf|pbsdsh|poe|runjob|qsub|qrsh|bsub|llsubmit)\s/

/** One job in a script for another batch system. */
export interface DialectJob {
  readonly dialect: Dialect
  readonly lines: readonly Line[]
}

/** Returns the jobs of the system that has the most directives in a script, if there is one. */
export function findDialect(text: string): readonly DialectJob[] {
  const [found] = DIALECTS.map((dialect) => {
    const { above, below } = linesOf(text, dialect)
    return { dialect, lines: dialect.readsWholeScript ? [...above, ...below] : above }
  })
    .filter(({ dialect, lines }) => lines.length > 0 && (dialect.isMeant?.(lines) ?? true))
    .toSorted((one, other) => other.lines.length - one.lines.length)
  if (!found) return []
  return (found.dialect.split?.(found.lines) ?? [found.lines]).map((lines) => ({ ...found, lines }))
}

export function hasDialectDirectives(text: string): boolean {
  return [...DIALECTS, ...UNTRANSLATED].some((dialect) => linesOf(text, dialect).above.length > 0)
}

/** Adds one warning for each batch system that has directives without effect. */
export function noteIgnoredDialects(text: string, draft: Draft, used?: Dialect): void {
  for (const dialect of [...DIALECTS, ...UNTRANSLATED]) {
    const { above, below } = linesOf(text, dialect)
    const [first, ...others] = dialect !== used ? [...above, ...below] : used.readsWholeScript ? [] : below
    if (!first) continue
    const subject =
      others.length === 0
        ? `this ${dialect.system} directive is`
        : `${others.length + 1} ${dialect.system} directives are`
    draft.note(
      { ...first.origin, column: 1 },
      `${subject} ignored${first === below[0] ? ' after the first command' : ''}`,
    )
  }
}

/**
 * Splits a system's directives into those before and after the first command. Skips here-documents and strings that
 * span lines, with which a script writes other scripts.
 */
export function linesOf(
  text: string,
  { name, prefix }: Pick<Dialect, 'name' | 'prefix'>,
): { above: Line[]; below: Line[] } {
  const found = { above: [] as Line[], below: [] as Line[] }
  const lines = text.split(/\r?\n/)
  if (!lines.some((line) => prefix.test(line))) return found
  let section = found.above
  let terminator: RegExp | undefined
  for (let index = 0; index < lines.length; index++) {
    const line = lines[index] ?? ''
    const start = prefix.exec(line)?.[0].length
    if (terminator !== undefined) terminator = terminator.test(line) ? undefined : terminator
    else if (start !== undefined) {
      const origin = { line: index + 1, column: start + 1, name }
      let rest = line.slice(start)
      while (rest.endsWith('\\')) rest = rest.slice(0, -1) + (lines[++index] ?? '').replace(/^#(PBS|BSUB|\$|\s*@)?/, '')
      section.push({ text: rest, origin })
    } else if (!/^\s*(#|$)/.test(line)) {
      section = found.below
      terminator = terminatorOf(line)
    }
  }
  return found
}

/** Returns a pattern for the line that ends the here-document or string that this line opens, if it opens one. */
function terminatorOf(line: string): RegExp | undefined {
  const [, word] = /(?<!<)<<-?\s*["'\\]?([A-Za-z_]\w*)/.exec(line) ?? []
  if (word !== undefined) return new RegExp(`^\\s*${word}$`)
  const [mark] = /["']/.exec(line.replaceAll(/\\.|"(?:[^"\\]|\\.)*"|'[^']*'|\s#.*/g, '')) ?? []
  return mark === undefined ? undefined : new RegExp(`(?<!\\\\)${mark}`)
}

interface DialectScript extends SlurmScript {
  /** The script to run, with the right interpreter on its first line. */
  readonly text: string
  readonly invocation: ReadOptions
}

/**
 * Translates a job by way of sbatch's options, so that node counts, paths and the command line work as for a Slurm
 * script. `native` are the fields of the script's `#ROOST` lines.
 */
export function readDialect(
  { dialect, lines }: DialectJob,
  { text, native }: { readonly text: string; readonly native: JobFields },
  draft: Draft,
  invocation: ReadOptions,
): DialectScript {
  const origin = lines[0]?.origin ?? { line: 1, column: 1, name: dialect.name }
  const overrides = mergeFields(native, invocation.overrides ?? {})
  const job = new Translation(draft, { ...invocation, overrides }, origin)
  job.set('export', 'NONE')
  dialect.read(lines, job)
  const [ignored] = job.ignored
  if (ignored)
    draft.note({ ...ignored, name: [...new Set(job.ignored.map(({ name }) => name))].join(', ') }, 'no effect here')
  const { batch, ...slurm } = readSbatch([], draft, invocation, native, job.options)
  if (draft.get(['limits', 'memory']) === undefined) setMemory(job)
  noteClusterCommand(text, draft)
  const { all = false, names = [], values = {} } = batch.exported ?? {}
  const exported = {
    all: all || job.exported.all,
    names: [...job.exported.names, ...names],
    values: { ...job.exported.values, ...values },
    origin,
  }
  const env = invocation.env && {
    ...invocation.env,
    ...Object.fromEntries(job.withheld.map((name) => [name, undefined])),
  }
  return {
    ...slurm,
    // `srun` must pass on the script's variables, whatever the script took from its submitter.
    batch: {
      ...batch,
      exported,
      before: [...batch.before, 'unset SLURM_EXPORT_ENV', exports(job.variables), ...job.commands],
    },
    text: job.script ?? withInterpreter(text, job.shell),
    invocation: { ...invocation, ...(env && { env }), args: [...job.args, ...(invocation.args ?? [])] },
  }
}

/** Sets the memory of each node, once the job's size is known. */
function setMemory({ draft, memory, invocation: { overrides } }: Translation): void {
  const nodes = Number(draft.get(['nodes']) ?? 1)
  const task = Math.ceil(Number(draft.get(['tasks', 'count']) ?? nodes) / nodes)
  const factors = { job: 1 / nodes, node: 1, task, core: Number(overrides?.['cores'] ?? draft.get(['cores']) ?? 1) }
  const [reserved, limit] = [memory.reserved, memory.limit].map((one) => one && Math.ceil(one.bytes * factors[one.per]))
  if (reserved) draft.setDefault(['memory'], Math.min(reserved, limit || Infinity))
  if (limit) draft.setDefault(['limits', 'memory'], limit)
}

/** Applies the requested shell, unless the script is not a shell script. Login shells on clusters are usually bash. */
function withInterpreter(text: string, shell: string | undefined): string {
  const line = `#!${shell?.startsWith('/') ? shell : `/usr/bin/env ${shell ?? 'bash'}`}`
  if (!text.startsWith('#!')) return `${line}\n${text}`
  const [, current] = /^#!.*?\b(\w*sh)\b/.exec(text) ?? []
  // A plain `sh` must not replace the bash that the script asks for: on most clusters they are the same program.
  return current && shell && ![current, 'sh'].includes(shell.split('/').at(-1) ?? '')
    ? text.replace(/^.*/, () => line)
    : text
}

function noteClusterCommand(text: string, draft: Draft): void {
  for (const [index, line] of text.split('\n').entries()) {
    const [, name] = CLUSTER_COMMAND.exec(line) ?? []
    if (name)
      return draft.note(
        { line: index + 1, column: 1, name },
        `roost does not provide this command${/sub/.test(name) ? '' : '; start tasks with `mpirun` or `srun`'}`,
      )
  }
}
