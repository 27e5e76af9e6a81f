import { basename, isAbsolute, normalize, relative, resolve, sep } from 'node:path'
import type { Command } from 'commander'
import { RoostError, type Plain } from '../../overlay/index.ts'
import { portableDuration } from '../../lib/terminal/index.ts'
import {
  malformedJob,
  mergeFields,
  RUN_LABELS,
  STAGE_COUNT_MAX,
  volumePathOf,
  type JobFields,
} from '../protocol/index.ts'
import { anyWholeNumber, collect, wholeNumber } from './arguments.ts'
import type { InputSource } from '../client/index.ts'

/** The parsed values of `JOB_OPTIONS`, each named after its long flag. */
export interface JobOptions {
  readonly where?: string
  readonly rank?: string
  readonly nodes?: number
  readonly spread?: string
  readonly pack?: string
  readonly array?: string
  readonly each?: readonly string[]
  readonly eachLine?: string
  readonly eachRow?: string
  readonly ownInput?: true
  readonly results?: string
  readonly cores?: number
  readonly memory?: string
  readonly gpus?: string
  readonly gpuMemory?: string
  readonly gpuModel?: string
  readonly exclusive?: true
  readonly memoryLimit?: string
  readonly diskLimit?: string
  readonly time?: string
  readonly processes?: number
  readonly tasks?: number
  readonly module?: readonly string[]
  readonly ignoreModules?: true
  readonly grace?: string
  readonly background?: string
  readonly signal?: string
  readonly isolate?: true
  readonly network?: true
  readonly container?: string
  readonly withRegistryAuth?: true
  readonly envFrom?: string
  readonly secret?: readonly string[]
  readonly kerberos?: true
  readonly retry?: number
  readonly retryCodes?: string
  readonly retryNodeLoss?: number
  readonly onNodeLoss?: string
  readonly priority?: number
  readonly queueTimeout?: string
  readonly resume?: boolean
  readonly resumeEvery?: string
  readonly checkpoint?: true
  readonly checkpointEvery?: string
  readonly checkpointSignal?: string
  readonly checkpointWithin?: string
  readonly queue?: string
  readonly reservation?: string
  readonly children?: number
  readonly childrenCores?: number
  readonly service?: string
  readonly allow?: readonly string[]
  readonly standby?: true
  readonly healthPath?: string
  readonly healthCmd?: string
  readonly sample?: string
  readonly name?: string
  readonly here?: true
  readonly copy?: true
  readonly fresh?: true
  readonly yes?: true
  readonly in?: readonly string[]
  readonly mount?: readonly string[]
  readonly out?: readonly string[]
  readonly to?: string
  readonly env?: readonly string[]
}

interface JobOption {
  readonly flags: string
  readonly help: string
  readonly parse?: (value: string, before: never) => unknown
  /** The dotted path of the job field that takes the option's value. */
  readonly field?: string
  /** Computes the job fields instead. It is called only if the option is given. */
  readonly fields?: (options: JobOptions) => JobFields
}

/** The options of every command that starts a job, by help section. */
const JOB_OPTIONS: Readonly<Record<string, readonly JobOption[]>> = {
  Files: [
    {
      flags: '--here',
      help: 'send the current folder, run in it, and bring new and changed files back',
      field: 'stage.here',
    },
    {
      flags: '--copy',
      help: 'like --here, but use a copy even on a shared file system or in a mounted volume',
      fields: () => ({ stage: { here: 'copy' } }),
    },
    {
      flags: '--fresh',
      help: 'do not send the results of earlier jobs that Git ignores, or continue a job that ran out of time',
    },
    { flags: '-y, --yes', help: 'do not ask before sending a home directory or over 1 GiB' },
    {
      flags: '--in <file>',
      help: "copy a file, directory, pattern or VOLUME:/PATH into each unit's sandbox (repeatable)",
      parse: collect,
      fields: inputFields,
    },
    {
      flags: '--mount <volume>',
      help: 'mount VOLUME:/PATH[=DIR][:ro] in each unit; DIR defaults to its name, in the sandbox (repeatable)',
      parse: collect,
      field: 'mounts',
    },
    {
      flags: '--out <pattern>',
      help: 'output files to keep for `roost get` (repeatable)',
      parse: collect,
      field: 'stage.out',
    },
    {
      flags: '--to <directory>',
      help: 'store output files in a new directory on a volume, for example home:/results/{job}',
      field: 'stage.to',
    },
  ],
  Resources: [
    {
      flags: '-n, --nodes <count>',
      help: 'number of units to start together, one per node',
      parse: wholeNumber,
      field: 'nodes',
    },
    { flags: '-c, --cores <count>', help: 'cores to allocate to each unit', parse: wholeNumber, field: 'cores' },
    { flags: '--memory <size>', help: 'memory to allocate to each unit, for example 8GiB', field: 'memory' },
    { flags: '-G, --gpus <count>', help: 'GPUs to allocate to each unit, for example 2 or a100:2', fields: gpuFields },
    {
      flags: '--gpu-memory <size>',
      help: 'memory to allocate on each GPU; other jobs may share the rest',
      field: 'gpus.memory',
    },
    {
      flags: '--gpu-model <model>',
      help: 'use only these GPU models, for example rtx_3090 or a100,h100',
      field: 'gpus.model',
    },
    { flags: '--exclusive', help: 'give each unit a whole node, with all its cores and GPUs', field: 'exclusive' },
    { flags: '--time <duration>', help: 'time limit for each unit, for example 90s or 2h', field: 'limits.time' },
    { flags: '--grace <duration>', help: 'time between TERM and KILL when the job is stopped', field: 'grace' },
    {
      flags: '--background <action>',
      help: 'what a process that outlives the command does: fail the job (fail, the default), or just end (kill)',
      field: 'background',
    },
    {
      flags: '--signal <signal>',
      help: 'send a signal before the time limit, for example USR1@60 (seconds)',
      field: 'signal',
    },
    {
      flags: '--tasks <count>',
      help: 'run the command once, with cores for this many tasks of srun or mpirun',
      parse: wholeNumber,
      field: 'tasks.count',
    },
    { flags: '--memory-limit <size>', help: 'memory limit for each unit', field: 'limits.memory' },
    { flags: '--disk-limit <size>', help: "disk space limit for each unit's sandbox", field: 'limits.disk' },
    {
      flags: '--processes <count>',
      help: 'limit on processes and threads for each unit',
      parse: wholeNumber,
      field: 'limits.processes',
    },
  ],
  Environment: [
    {
      flags: '--env <name=value>',
      help: 'set an environment variable (repeatable)',
      parse: collect,
      fields: ({ env = [] }) => ({ env: Object.fromEntries(env.map(variable)) }),
    },
    {
      flags: '--env-from <file>',
      help: 'run in a copy of your environment (active, venv:PATH, conda:NAME), or build one from a requirements.txt, pyproject.toml or environment.yml',
      field: 'env-from',
    },
    {
      flags: '--secret <name>',
      help: 'pass a variable from your environment without recording its value (repeatable)',
      parse: collect,
      field: 'secrets',
    },
    {
      flags: '--kerberos',
      help: 'give each unit a Kerberos ticket, on nodes that have a principal for you',
      field: 'kerberos',
    },
    {
      flags: '--container <image>',
      help: 'run in a container image: docker://NAME:TAG, one that nodes offer, or one passed with --in',
      field: 'container',
    },
    {
      flags: '--with-registry-auth',
      help: 'send your `docker login` to the nodes, if the image is private',
      field: 'with-registry-auth',
    },
    {
      flags: '--module <name>',
      help: 'load an environment module, on a node that has it (repeatable)',
      parse: collect,
      field: 'modules',
    },
    {
      flags: '--ignore-modules',
      help: "run on nodes without the job's modules; `module` then does nothing",
      fields: () => ({ modules: 'ignore' }),
    },
    {
      flags: '--isolate',
      help: 'restrict the job to its sandbox and read-only system files, with no network',
      field: 'isolate',
    },
    { flags: '--network', help: 'allow network access with --isolate', field: 'isolate.network' },
  ],
  Arrays: [
    {
      flags: '--each <pattern>',
      help: 'run once per matching file, which replaces {} in the command; implies --here (repeatable)',
      parse: collect,
      fields: eachFields,
    },
    {
      flags: '--each-line <file>',
      help: 'like --each, but once per line of this file; `-` reads standard input',
      fields: eachFields,
    },
    {
      flags: '--each-row <file>',
      help: 'like --each, but once per row of this CSV or TSV table; {NAME} stands for the cell in column NAME',
      fields: eachFields,
    },
    {
      flags: '--own-input',
      help: "send each element only its own item's files, besides those that no item names",
      fields: eachFields,
    },
    {
      flags: '--results <directory>',
      help: "put each element's results in DIRECTORY/ITEM in this folder, instead of merging them",
      fields: resultsFields,
    },
    {
      flags: '-a, --array <indexes>',
      help: 'run once per index, for example 1-100, 0-99:2 or 1-10000%50 (50 at a time)',
      field: 'array',
    },
  ],
  Scheduling: [
    { flags: '-w, --where <expression>', help: 'use only nodes that match this expression', field: 'where' },
    { flags: '--rank <expression>', help: 'prefer nodes for which this expression is highest', field: 'rank' },
    {
      flags: '--spread <attribute>',
      help: 'spread units across values of this attribute if possible, for example Site',
      field: 'spread',
    },
    {
      flags: '--pack <attribute>',
      help: 'keep units on nodes with the same value of this attribute if possible',
      field: 'pack',
    },
    {
      flags: '--priority <number>',
      help: 'queue priority; higher runs first (default: 0)',
      parse: anyWholeNumber,
      field: 'priority',
    },
    { flags: '--queue <name>', help: 'use the nodes, defaults and limits of this queue', field: 'queue' },
    { flags: '--queue-timeout <duration>', help: 'maximum time to wait for nodes', field: 'queue-timeout' },
    { flags: '--reservation <reservation>', help: 'run on the resources of this reservation', field: 'reservation' },
    { flags: '--children <count>', help: 'let the job submit this many jobs', parse: wholeNumber, field: 'children' },
    {
      flags: '--children-cores <count>',
      help: 'most cores that those jobs use at once',
      parse: wholeNumber,
      field: 'children.cores',
    },
  ],
  Failures: [
    { flags: '--retry <count>', help: 'number of retries after a unit fails', parse: wholeNumber, field: 'retry.exit' },
    {
      flags: '--retry-codes <codes>',
      help: 'with --retry, retry only on these comma-separated exit codes',
      fields: ({ retryCodes = '' }) => ({ retry: { codes: retryCodes.split(',').map(Number) } }),
    },
    {
      flags: '--retry-node-loss <count>',
      help: 'number of retries after a node is lost',
      parse: wholeNumber,
      field: 'retry.node-loss',
    },
    {
      flags: '--on-node-loss <what>',
      help: '`rerun` the job elsewhere, or `wait` for the node',
      field: 'on-node-loss',
    },
    {
      flags: '--resume',
      help: 'if the job is moved or retried, give it the files that it has written so far',
      field: 'resume',
    },
    { flags: '--no-resume', help: 'start every attempt from the submitted files, even for a batch script' },
    {
      flags: '--resume-every <duration>',
      help: 'like --resume, and copy the changed files at this interval (default: 1m, growing to 5m)',
      field: 'resume.every',
    },
    {
      flags: '--checkpoint',
      help: 'enable checkpoints; the program must be able to resume from the files in its sandbox',
      field: 'checkpoint',
    },
    {
      flags: '--checkpoint-every <duration>',
      help: 'enable checkpoints and take one at this interval',
      field: 'checkpoint.every',
    },
    {
      flags: '--checkpoint-signal <name>',
      help: 'enable checkpoints and ask the program or its ranks to save with this signal',
      field: 'checkpoint.signal',
    },
    {
      flags: '--checkpoint-within <duration>',
      help: 'time allowed for saving after the signal (default: 10s)',
      field: 'checkpoint.within',
    },
  ],
  Services: [
    {
      flags: '--service <name>',
      help: 'keep --nodes copies of a server that listens on $PORT running under this application name',
      field: 'service.name',
    },
    {
      flags: '--allow <names>',
      help: 'members, groups or `everyone` who may connect to the service besides you (repeatable)',
      parse: collect,
      fields: ({ allow = [] }) => ({ allow: allow.flatMap((names) => names.split(',').map((name) => name.trim())) }),
    },
    { flags: '--standby', help: 'run one copy at a time, and keep the others ready', field: 'service.standby' },
    {
      flags: '--health-path <path>',
      help: 'check each copy with an HTTP request (default: a TCP connection)',
      field: 'service.health.path',
    },
    { flags: '--health-cmd <command>', help: 'check each copy with a shell command', field: 'service.health.command' },
  ],
  Monitoring: [
    { flags: '--name <name>', help: 'job name', field: 'name' },
    {
      flags: '--sample <duration>',
      help: "record each unit's resource usage in the job log at this interval, for example 30s",
      field: 'sample',
    },
  ],
}

/** Declares the job options on a command, after its own, except for one section. */
export function addJobOptions(command: Command, except?: string): void {
  for (const [section, rows] of Object.entries(JOB_OPTIONS))
    for (const { flags, help, parse } of section === except ? [] : rows) {
      const option = command.createOption(flags, help).helpGroup(`${section}:`)
      command.addOption(parse ? option.argParser((value, before) => parse(value, before as never)) : option)
    }
}

/** Converts the options that were given into job fields. */
export function jobFieldsOf(options: JobOptions): JobFields {
  if (options.network && !options.isolate) throw new RoostError('USAGE', '--network requires --isolate')
  if (options.spread !== undefined && options.pack !== undefined)
    throw malformedJob(['pack'], '`spread` and `pack` cannot be combined')
  if (options.resume === false && options.resumeEvery !== undefined)
    throw new RoostError('USAGE', '--no-resume and --resume-every cannot be combined')
  let job: JobFields = {}
  for (const row of Object.values(JOB_OPTIONS).flat()) {
    const value = valueOf(row, options)
    if (value === undefined || (Array.isArray(value) && value.length === 0)) continue
    if (Number.isNaN(value)) throw new RoostError('USAGE', `${longFlag(row)} must be a whole number`)
    const nested = row.field?.split('.').reduceRight<Plain>((inner, name) => ({ [name]: inner }), value)
    job = mergeFields(job, row.fields?.(options) ?? (nested as JobFields | undefined) ?? {})
  }
  return job
}

function valueOf(row: JobOption, options: JobOptions): Plain | undefined {
  const name = longFlag(row)
    .slice(2)
    .replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase())
  const value = options[name as keyof JobOptions]
  if (typeof value === 'string' && row.field === 'signal') return value.replace(/(?<=@).+/, portableDuration)
  return typeof value === 'string' && row.flags.endsWith('<duration>') ? portableDuration(value) : value
}

function longFlag({ flags }: JobOption): string {
  return flags.slice(flags.indexOf('--')).replace(/ .*/, '')
}

/** Returns the local files named by `--in`, whose paths are relative to the current directory. */
export function localInputs(options: JobOptions): InputSource[] {
  return (options.in ?? []).filter((file) => !volumePathOf(file)).map(inputSource)
}

function resultsFields({ results = '' }: JobOptions): JobFields {
  const directory = relative('.', results)
  if (directory === '' || directory.split(sep)[0] === '..')
    throw new RoostError('USAGE', `--results ${results}: expected a directory inside the current folder`, {
      hint: 'name one such as `--results out`; to fetch to another place, use `roost get JOB --to DIRECTORY`',
    })
  return { labels: { [RUN_LABELS.results]: directory }, stage: { here: 'copy' } }
}

function eachFields({ each, eachLine, eachRow, ownInput }: JobOptions): JobFields {
  const source = {
    ...(each && { files: each }),
    ...(eachLine !== undefined && { lines: eachLine }),
    ...(eachRow !== undefined && { table: eachRow }),
  }
  const { length } = Object.keys(source)
  if (length > 1) throw new RoostError('USAGE', '--each, --each-line and --each-row cannot be combined')
  if (length === 0)
    throw new RoostError('USAGE', '--own-input requires --each, --each-line or --each-row', {
      hint: 'in a job file, write `each: { files: PATTERN, own-input: true }`',
    })
  return { each: { ...source, ...(ownInput && { 'own-input': true }) } }
}

function inputFields(options: JobOptions): JobFields {
  const inputs = localInputs(options)
  const remote = (options.in ?? []).flatMap((file) => {
    const { volume, path } = volumePathOf(file) ?? {}
    return volume === undefined ? [] : [[basename(path!) || volume, file] as const]
  })
  const names = remote.map(([name]) => name)
  const twice = names.find((name, index) => names.indexOf(name) !== index)
  if (twice !== undefined)
    throw new RoostError('USAGE', `two --in files are named ${twice}`, {
      hint: 'use a job file with `stage: { from: { NAME: SOURCE } }` to rename one',
    })
  const stage = {
    // Further inputs are sent too, but are listed only in the snapshot.
    ...(inputs.length > 0 && { in: inputs.slice(0, STAGE_COUNT_MAX).map(({ name }) => name) }),
    ...(remote.length > 0 && { from: Object.fromEntries(remote) }),
  }
  return { stage }
}

/** Parses `--gpus [MODEL:]COUNT`. */
function gpuFields({ gpus = '' }: JobOptions): JobFields {
  const [, model, count] = /^(?:([^:]+):)?(\d+)$/.exec(gpus) ?? []
  if (count === undefined)
    throw new RoostError('USAGE', `--gpus ${gpus}: expected a whole number, or a model and a number such as a100:2`, {
      hint: 'use --gpu-memory for part of a GPU, or --exclusive for all GPUs of a node',
    })
  return { gpus: model === undefined ? Number(count) : { count: Number(count), model } }
}

function variable(text: string): [string, string] {
  const equals = text.indexOf('=')
  if (equals < 1) throw new RoostError('USAGE', `--env ${text}: expected name=value`)
  return [text.slice(0, equals), text.slice(equals + 1)]
}

/**
 * Chooses an input's name in the sandbox: its relative path if it is below the working directory, otherwise its base
 * name.
 */
function inputSource(file: string): InputSource {
  const path = normalize(file).replace(/(?<=.)\/$/, '')
  const isBelow = !isAbsolute(path) && path.split(sep)[0] !== '..'
  return { file, name: isBelow ? path.split(sep).join('/') : basename(resolve(path)) }
}
