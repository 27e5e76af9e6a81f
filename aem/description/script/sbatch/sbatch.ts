import { parseTimeMs, TIME_EXAMPLES } from '../../../../lib/terminal/index.ts'
import { parseBytes, type NamedQueue } from '../../../../overlay/index.ts'
import {
  mergeFields,
  PRIORITY_MAX,
  sortIndexes,
  splitFilePattern,
  TIME_LIMIT_MS_MAX,
  type JobFields,
} from '../../../protocol/index.ts'
import { slurmSeconds } from '../../batch-time.ts'
import type { Draft } from '../../draft.ts'
import type { JobText, ReadOptions } from '../../job-text.ts'
import type { Template } from '../../shell.ts'
import type { Batch } from '../batch.ts'
import type { Directive } from '../directives.ts'
import { readMail } from '../mail.ts'
import { dependencyFields } from './dependency-list.ts'
import { readGeometry } from './geometry.ts'
import { NodeSelection } from './node-selection.ts'
import { parseOptions } from './option-parser.ts'
import { REFUSED_OPTIONS, SBATCH_OPTIONS } from './option-table.ts'
import { invalid, unsupported, type Options, type OptionValue } from './options.ts'
import { readExport, setSlurmVariables } from './variables.ts'

export interface SlurmScript extends Required<Pick<JobText, 'flags'>> {
  readonly batch: Batch
  /** The command line's fields that remain to be applied. */
  readonly overrides: JobFields
}

const COMMENT_CHARS_MAX = 256
const NICE_DEFAULT = 100
/** Below this time limit, it is worth a note that roost does not round up to whole minutes. */
const SHORT_LIMIT_SECONDS = 600

/** Options that roost follows only in part: the values concerned, and what happens instead. */
const DIFFERENCES: Readonly<Record<string, readonly [RegExp, string]>> = {
  licenses: [/^/, 'licences are not counted'],
  'no-kill': [/^(?!off|no)/, 'the job is still restarted if it loses a node'],
  'kill-on-invalid-dep': [/^n/i, 'a job whose dependencies cannot be met is always cancelled'],
  exclusive: [/^(user|mcs|topo)/i, 'the job shares its nodes with no other job'],
}

/**
 * Translates a Slurm script's options. `native` are the fields of its `#ROOST` lines, which the caller applies.
 * `translated` are the options that stand for another batch system's directives.
 */
export function readSbatch(
  directives: readonly Directive[],
  draft: Draft,
  invocation: ReadOptions,
  native: JobFields,
  translated?: ReadonlyMap<string, OptionValue>,
): SlurmScript {
  const { overrides = {} } = invocation
  const given = mergeFields(native, overrides)
  const sbatch = [...equivalentOptions({ ...overrides, tasks: given['tasks'] ?? null }), ...(invocation.sbatch ?? [])]
  const options = parseOptions(directives, draft, { ...invocation, sbatch, ...(translated && { env: {} }) }, translated)
  for (const name of ['array', 'begin', 'deadline', 'reservation', 'signal'])
    if (name in overrides) options.delete(name)
  if ('after' in overrides) options.delete('dependency')
  const queue = readPartition(options, invocation, given['queue'])
  noteUnused(options, translated)
  // VISHNU's directives come first, and stand unless an option replaces them.
  const [nodes, cores] = [draft.get(['nodes']), draft.get(['cores'])]
  const earlier = {
    ...(nodes && !options.has('nodes') && { nodes }),
    ...(cores && !options.has('cpus-per-task') && { cores }),
  }
  readGeometry(options, new NodeSelection(options, invocation, [given['where'], queue?.where]), {
    ...earlier,
    ...given,
  })
  if (earlier.cores) draft.setDefault(['cores'], earlier.cores)
  readTimes(options, invocation)
  readScheduling(options, queue?.priority)
  options.translate('job-name', ['name'])
  options.translate('comment', ['labels', 'comment'], (value) => value.slice(0, COMMENT_CHARS_MAX))
  options.translate('container', ['container'], (value) => {
    if (value.startsWith('/'))
      throw unsupported('OCI bundles are not supported; name an image, as in `docker://debian:12`')
    return value
  })
  readMail(draft, { of: options.get('mail-type'), to: options.get('mail-user') })
  const isArray = options.has('array') || Boolean(given['array'] ?? given['each'])
  const batch = {
    ...readStreams(options, isArray),
    // srun's streams go to its caller.
    ...('interactive' in overrides && { streams: {} }),
    chdir: options.get('chdir'),
    exported: readExport(options, invocation),
  }
  draft.requireValid('script', translated ? undefined : 'docs/reference/formats.md#slurm')
  setSlurmVariables(options, invocation)
  const flags = {
    ...(options.has('wait') && { wait: true as const }),
    ...(options.has('test-only') && { dryRun: true as const }),
    ...(options.has('parsable') && { parsable: true as const }),
    ...(options.has('quiet') && { quiet: true as const }),
  }
  return { batch, flags, overrides: remainingOverrides(draft, overrides) }
}

/** Returns the sbatch options for native fields from which other values are derived. */
function equivalentOptions({ tasks, memory, limits }: JobFields): string[] {
  const count = typeof tasks === 'object' ? (tasks as JobFields | null)?.['count'] : tasks
  const bytes = parseBytes((limits as JobFields | undefined)?.['memory'] ?? memory)
  return [
    ...(typeof count === 'number' ? [`--ntasks=${count}`] : []),
    ...(bytes ? [`--mem=${Math.ceil(bytes / 1024)}K`] : []),
  ]
}

/** Adapts the command line to a Slurm script: `--where` adds to its constraints, and `--time` is read as by sbatch. */
function remainingOverrides(draft: Draft, { where, ...overrides }: JobFields): JobFields {
  if (typeof where === 'string') draft.require(where, { line: 0, column: 1, name: '--where' })
  const { tasks, array, limits } = overrides
  const seconds = slurmSeconds(String((limits as JobFields | undefined)?.['time']))
  return {
    ...overrides,
    ...(typeof tasks === 'number' && { tasks: { count: tasks } }),
    ...(typeof array === 'string' && { array: /^\d+$/.test(array) ? [Number(array)] : sortIndexes(array) }),
    ...(seconds !== undefined && { limits: { ...(limits as JobFields), time: seconds || null } }),
  }
}

/** Returns the job's queue: its own, or else the first partition that the grid defines. Otherwise the option is left unused. */
function readPartition(options: Options, invocation: ReadOptions, own: unknown): NamedQueue | undefined {
  const partition = options.get('partition')
  const names = typeof own === 'string' ? [own] : (partition?.value.split(',') ?? [])
  const [queue] = names.flatMap((name) => invocation.queues?.()?.find((one) => one.name === name) ?? [])
  if (!queue || !partition) return queue
  if (own === undefined) options.draft.set(['queue'], queue.name, partition.origin)
  if (names.length > 1) options.draft.note(partition.origin, `a job has one queue, so it uses only ${queue.name}`)
  options.delete('partition')
  return queue
}

function noteUnused(options: Options, translated?: ReadonlyMap<string, OptionValue>): void {
  const ignored = [...options].filter(([name]) => SBATCH_OPTIONS.some((spec) => spec.name === name && spec.isIgnored))
  const [first] = ignored
  if (first)
    options.draft.note({ ...first[1].origin, name: ignored.map(([name]) => `--${name}`).join(', ') }, 'no effect here')
  for (const [name, [values, note]] of Object.entries(DIFFERENCES))
    options.with(name, ({ value, origin }) => values.test(value) && options.draft.note(origin, note))
  for (const [name, message] of Object.entries(REFUSED_OPTIONS))
    options.with(name, () => {
      throw unsupported(message)
    })
  for (const name of ['output', 'error', 'input', 'chdir', 'job-name'].filter((one) => !translated?.has(one)))
    options.with(
      name,
      ({ value, origin }) =>
        /^~|\$[\w{(]/.test(value) && options.draft.note(origin, 'as in Slurm, `~` and variables are not expanded here'),
    )
}

function readTimes(options: Options, { nowMs = Date.now() }: ReadOptions): void {
  options.translate('time', ['limits', 'time'], (value, origin) => {
    const seconds = /^(infinite|unlimited|-1)$/i.test(value) ? 0 : slurmSeconds(value)
    if (seconds === undefined) throw invalid('expected a time such as `90` (minutes), `1:30:00` or `2-12`')
    if (seconds % 60 !== 0 && seconds < SHORT_LIMIT_SECONDS)
      options.draft.note(origin, `the limit is exactly ${seconds} s; Slurm would round it up to whole minutes`)
    if (seconds * 1_000 <= TIME_LIMIT_MS_MAX) return seconds || undefined
    options.draft.note(origin, 'this is over a year, so the job has no time limit')
    return undefined
  })
  for (const name of ['begin', 'deadline'])
    options.translate(name, [name], (value) => {
      const timeMs = parseTimeMs(value, nowMs)
      if (timeMs === undefined) throw invalid(`expected ${TIME_EXAMPLES}`)
      if (name === 'deadline' && timeMs < nowMs + Number(options.draft.get(['limits', 'time']) ?? 0) * 1_000)
        throw invalid('the job cannot finish by then')
      return timeMs > nowMs ? new Date(timeMs).toISOString() : undefined
    })
  options.translate('signal', ['signal'])
}

function readScheduling(options: Options, queuePriority: number | undefined): void {
  options.translate('array', ['array'], (value) => sortIndexes(value.replaceAll(/[[\]\s]|,(?=%|$)|%0*$/g, '')))
  options.translate('no-requeue', ['retry', 'node-loss'], () => 0)
  options.translate('hold', ['hold'], () => true)
  options.translate('reservation', ['reservation'])
  for (const name of ['exclusive', 'core-spec', 'thread-spec']) options.translate(name, ['exclusive'], () => true)
  options.translate('nice', ['priority'], (value) =>
    priorityOf((queuePriority ?? 0) - Number(value || NICE_DEFAULT), queuePriority),
  )
  options.translate('priority', ['priority'], (value) =>
    priorityOf(/^top$/i.test(value) ? (queuePriority ?? PRIORITY_MAX) : Number(value), queuePriority),
  )
  options.with('dependency', ({ value, origin }) => options.draft.merge(dependencyFields(value), () => origin))
  options.with('distribution', ({ value }) => {
    if (/^arbitrary/i.test(value)) throw unsupported('`arbitrary` is not supported; use `block` or `cyclic`')
  })
}

function priorityOf(number: number, defaultPriority = 0): number | undefined {
  if (!Number.isInteger(number)) throw invalid('expected a whole number')
  return number === defaultPriority ? undefined : Math.max(-PRIORITY_MAX, Math.min(PRIORITY_MAX, number))
}

function readStreams(options: Options, isArray: boolean): Batch {
  const [input, output, error] = ['input', 'output', 'error'].map((name) =>
    options.with(name, ({ value, origin }) => {
      if (value.endsWith('/')) throw invalid('expected a file, not a directory')
      return { file: slurmFileTemplate(/^none$/i.test(value) ? '/dev/null' : value), origin }
    }),
  )
  const isAppended = options.with('open-mode', ({ value }) => {
    if (!/^[at]/i.test(value)) throw invalid('expected `append` or `truncate`')
    return /^a/i.test(value)
  })
  return {
    streams: {
      ...(input && { input: input.file }),
      output: output?.file ?? slurmFileTemplate(isArray ? 'slurm-%A_%a.out' : 'slurm-%j.out'),
      ...(error && { error: error.file }),
      isJoined: true,
      isAppended: isAppended ?? false,
    },
    origins: { input: input?.origin, output: output?.origin, error: error?.origin },
    before: [],
  }
}

/** Returns the file that a pattern such as `%x-%j.out` names for a batch script. */
export function slurmFileTemplate(pattern: string): Template {
  return splitFilePattern(pattern, 'sbatch')
}
