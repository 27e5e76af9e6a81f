import type { Draft } from '../draft.ts'
import type { Template } from '../shell.ts'
import { exports, EMPTY_BATCH, type Batch } from './batch.ts'
import type { Directive } from './directives.ts'
import { readMail } from './mail.ts'
import { readOptions, type OptionValue } from './sbatch-options.ts'
import { slurmSeconds } from '../batch-time.ts'

/**
 * Translates `#SBATCH` lines. Slurm runs the script on the first node and leaves the others to `srun`. roost runs it on
 * every node, with the cores of all tasks on that node and `SLURM_` variables that list only that node.
 */
export function readSbatch(directives: readonly Directive[], draft: Draft, hasRoostArray: boolean): Batch {
  if (directives.length === 0) return EMPTY_BATCH
  const options = new Options(readOptions(directives, draft), draft)
  const tasks = readTasks(options, draft)
  readLimits(options, draft, tasks)
  readOrder(options, draft)
  options.with('job-name', ({ value, origin }) => draft.set(['name'], value, origin))
  options.with('reservation', ({ value, origin }) => draft.set(['reservation'], value, origin))
  options.with('comment', ({ value, origin }) => draft.set(['labels', 'comment'], value, origin))
  readMail(draft, { of: options.get('mail-type'), to: options.get('mail-user') })
  readExport(options, draft)
  const [input, output, error] = ['input', 'output', 'error'].map((name) => options.get(name)?.origin)
  const before = [environmentOf(tasks, hasRoostArray || draft.has('array'))]
  return { streams: readStreams(options, draft), origins: { input, output, error }, before }
}

class Options {
  readonly #given: ReadonlyMap<string, OptionValue>
  readonly #draft: Draft

  constructor(given: ReadonlyMap<string, OptionValue>, draft: Draft) {
    this.#given = given
    this.#draft = draft
  }

  get(name: string): OptionValue | undefined {
    return this.#given.get(name)
  }

  with(name: string, use: (option: OptionValue) => void): void {
    const option = this.#given.get(name)
    if (option) use(option)
  }

  count(name: string): number | undefined {
    const option = this.#given.get(name)
    if (!option) return undefined
    if (!/^[1-9]\d{0,8}$/.test(option.value))
      throw this.#draft.fault(option.origin, 'expected a whole number of at least 1')
    return Number(option.value)
  }
}

interface Tasks {
  readonly count: number
  readonly perNode: number
  readonly cpusEach: number
}

/** Reads node and task counts. `--nodes` defaults to 1, so all tasks must then fit on one node. */
function readTasks(options: Options, draft: Draft): Tasks {
  const nodes = options.get('nodes')
  const [, least, most] = /^(\d{1,6})(?:-(\d{1,6}))?$/.exec(nodes?.value ?? '1') ?? []
  if (least === undefined || Number(least) === 0)
    throw draft.fault(nodes!.origin, 'expected a number of nodes or a range such as `2-4`')
  if (nodes) draft.set(['nodes'], Number(least), nodes.origin)
  if (nodes && most !== undefined && most !== least)
    draft.note(nodes.origin, `the job gets the minimum of the range, ${least}`)
  if (nodes && Number(least) > 1) draft.note(nodes.origin, 'the script runs once on each node, and there is no `srun`')
  const cpusEach = options.count('cpus-per-task') ?? 1
  const perNode =
    options.count('ntasks-per-node') ?? Math.ceil((options.count('ntasks') ?? Number(least)) / Number(least))
  const origin = (options.get('cpus-per-task') ?? options.get('ntasks-per-node') ?? options.get('ntasks'))?.origin
  if (origin) draft.set(['cores'], perNode * cpusEach, origin)
  return { count: options.count('ntasks') ?? perNode * Number(least), perNode, cpusEach }
}

function readLimits(options: Options, draft: Draft, { perNode, cpusEach }: Tasks): void {
  for (const [name, times] of [
    ['mem-per-cpu', perNode * cpusEach],
    ['mem', 1],
  ] as const)
    options.with(name, ({ value, origin }) => {
      const [, count, unit] = /^(\d{1,12})([KMGT]?)B?$/i.exec(value) ?? []
      if (count === undefined) throw draft.fault(origin, 'expected a size such as `512` (MiB) or `8G`')
      if (Number(count) === 0)
        throw draft.unsupported(origin, "requesting all of a node's memory is not supported; give a size")
      draft.set(
        ['limits', 'memory'],
        Number(count) * times * 1024 ** ('KMGT'.indexOf(unit!.toUpperCase() || 'M') + 1),
        origin,
      )
    })
  options.with('time', ({ value, origin }) => {
    const seconds = slurmSeconds(value)
    if (seconds === undefined) throw draft.fault(origin, 'expected a time such as `90` (minutes), `1:30:00` or `2-12`')
    // In Slurm, 0 means no limit.
    if (seconds > 0) draft.set(['limits', 'time'], seconds, origin)
  })
  for (const name of ['gres', 'gpus', 'gpus-per-node']) options.with(name, (option) => requireGpus(name, option, draft))
}

/** Turns a GPU request into a condition on nodes: `2` or `a100:2`, or with `--gres` `gpu`, `gpu:2` or `gpu:a100:2`. */
function requireGpus(name: string, { value, origin }: OptionValue, draft: Draft): void {
  const parts = value.split(':')
  const isGpu = name !== 'gres' || parts.shift() === 'gpu'
  const count = /^\d{1,4}$/.test(parts.at(-1) ?? '') ? parts.pop() : '1'
  const [model, ...others] = parts
  if (!isGpu || others.length > 0 || !/^[\w.-]*$/.test(model ?? ''))
    throw draft.unsupported(origin, 'GPUs are the only supported generic resource, for example `gpu:2` or `gpu:a100:2`')
  draft.require(`Gpus >= ${count}`, origin)
  if (model !== undefined) draft.require(`regexp("${model.replaceAll('.', '[.]')}", GpuModel, "i")`, origin)
  draft.note(origin, 'the job runs on a node with these GPUs, but they are not allocated exclusively')
}

const ENDINGS: Readonly<Record<string, string>> = { afterok: 'done', afternotok: 'failed', afterany: 'any' }

function readOrder(options: Options, draft: Draft): void {
  options.with('array', ({ value, origin }) => draft.set(['array'], value, origin))
  options.with('no-requeue', ({ origin }) => draft.set(['retry', 'node-loss'], 0, origin))
  options.with('dependency', ({ value, origin }) => {
    for (const part of value.split(',')) {
      const [kind, ...jobs] = part.split(':')
      const on = Object.hasOwn(ENDINGS, kind!) ? ENDINGS[kind!] : undefined
      if (on === undefined || jobs.length === 0)
        throw draft.unsupported(
          origin,
          'only comma-separated `afterok:JOB`, `afternotok:JOB` and `afterany:JOB` are supported',
        )
      for (const job of jobs) draft.append(['after'], { job, on }, origin)
    }
  })
}

/** Translates `--export`. The submitter's environment is never passed to a job. */
function readExport(options: Options, draft: Draft): void {
  options.with('export', ({ value, origin }) => {
    for (const part of value.split(',')) {
      const [, name, given] = /^([^=]*)=([^]*)$/.exec(part) ?? []
      if (name !== undefined) draft.set(['env', name], given!, origin)
      else if (part === 'ALL') draft.note(origin, 'your current environment is not passed to the job')
      else if (part !== 'NONE' && part !== 'NIL')
        throw draft.unsupported(origin, `give the value explicitly, as in \`${part}=...\``)
    }
  })
}

function readStreams(options: Options, draft: Draft): Batch['streams'] {
  const chdir = options.get('chdir')
  if (chdir) draft.set(['workdir'], chdir.value, chdir.origin)
  const file = (name: 'output' | 'error'): Template | undefined => {
    const option = options.get(name)
    return option && templateOf(option, draft)
  }
  const input = options.get('input')
  const mode = options.get('open-mode')
  if (mode && !['append', 'truncate'].includes(mode.value))
    throw draft.fault(mode.origin, 'expected `append` or `truncate`')
  const [output, error] = [file('output'), file('error')]
  return {
    ...(output && { output }),
    ...(error && { error }),
    ...(input && { input: templateOf(input, draft) }),
    isJoined: true,
    isAppended: mode?.value === 'append',
  }
}

/** Maps sbatch's file name placeholders to environment variables. */
const PLACEHOLDERS: Readonly<Record<string, string>> = {
  j: 'ROOST_JOB',
  J: 'ROOST_JOB',
  A: 'SLURM_ARRAY_JOB_ID',
  a: 'SLURM_ARRAY_TASK_ID',
  x: 'ROOST_JOB_NAME',
  n: 'ROOST_INDEX',
  t: 'ROOST_INDEX',
  N: 'ROOST_NODE',
}

function templateOf({ value, origin }: OptionValue, draft: Draft): Template {
  return value
    .split(/(%\d*[A-Za-z%])/)
    .filter(Boolean)
    .map((part) => {
      const letter = /^%\d*([A-Za-z%])$/.exec(part)?.[1]
      if (letter === undefined || letter === '%') return letter ?? part
      if (!Object.hasOwn(PLACEHOLDERS, letter))
        throw draft.unsupported(origin, `the placeholder \`%${letter}\` is not supported`)
      if (part.length > 2) draft.note(origin, `the zero padding in \`${part}\` is ignored`)
      return { variable: PLACEHOLDERS[letter]! }
    })
}

function environmentOf({ count, perNode, cpusEach }: Tasks, isArray: boolean): string {
  const job = '"$ROOST_JOB"'
  const machine = '"$(uname -n)"'
  return exports({
    SLURM_JOB_ID: job,
    SLURM_JOBID: job,
    SLURM_JOB_NAME: '"$ROOST_JOB_NAME"',
    SLURM_JOB_NUM_NODES: '"$ROOST_COUNT"',
    SLURM_NNODES: '"$ROOST_COUNT"',
    SLURM_JOB_NODELIST: machine,
    SLURM_NODELIST: machine,
    SLURMD_NODENAME: machine,
    SLURM_NODEID: '"$ROOST_INDEX"',
    SLURM_PROCID: perNode === 1 ? '"$ROOST_INDEX"' : `$((ROOST_INDEX * ${perNode}))`,
    SLURM_LOCALID: '0',
    SLURM_NTASKS: String(count),
    SLURM_NPROCS: String(count),
    SLURM_TASKS_PER_NODE: String(perNode),
    SLURM_NTASKS_PER_NODE: String(perNode),
    SLURM_CPUS_PER_TASK: String(cpusEach),
    SLURM_CPUS_ON_NODE: '"$ROOST_CORES"',
    SLURM_JOB_CPUS_PER_NODE: '"$ROOST_CORES"',
    SLURM_SUBMIT_DIR: '"$ROOST_SANDBOX"',
    SLURM_ARRAY_JOB_ID: isArray ? '"${ROOST_JOB%_*}"' : undefined,
    SLURM_ARRAY_TASK_ID: isArray ? '"$ROOST_ARRAY_INDEX"' : undefined,
    SLURM_ARRAY_TASK_COUNT: isArray ? '"$ROOST_ARRAY_COUNT"' : undefined,
  })
}
