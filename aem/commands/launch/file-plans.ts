import { statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { parseTimeMs, TIME_EXAMPLES } from '../../../lib/terminal/index.ts'
import { dependencyFields, expectsSlurm, type JobText, type ReadOptions } from '../../description/index.ts'
import {
  ACTIVE_ENVIRONMENT,
  activeReference,
  malformedJob,
  readDescription,
  STAGE_COUNT_MAX,
  type JobFields,
} from '../../protocol/index.ts'
import {
  checkEnvironment,
  checkInputs,
  earlyItemsOf,
  expandItems,
  inputsOf,
  relistItems,
  type Expanded,
  type ItemList,
  type ItemTiming,
} from '../../client/index.ts'
import { readSubmittedJobs } from '../job-file.ts'
import { jobFieldsOf, localInputs, type JobOptions } from '../job-options.ts'
import { checked, type Plan } from './plan.ts'
import type { SbatchFlags } from './sbatch-flags.ts'
import { uriMapOf, type StagingOptions } from './staging-options.ts'
import { withImpliedFolder } from './implied-folder.ts'

export interface FileOptions extends JobOptions, SbatchFlags, StagingOptions {
  /** Arguments for the job's script or program. */
  readonly args?: readonly string[]
  /** Job fields for a caller that stays connected to the job. They must include `interactive`. */
  readonly foreground?: JobFields
  /** Whether the command waits for the jobs. Default: as a script's directives say. */
  readonly wait?: boolean
}

/**
 * Reads a job file, applies the command line, and checks each job and its local files. Paths in the file are relative
 * to it, and paths in options to the current directory. `known` replaces the items of `each`, and `original` is the job
 * that a rerun repeats.
 */
export async function planFile(
  context: CommandContext,
  file: string,
  options: FileOptions,
  known?: ItemList,
  original?: ReadOptions['original'],
): Promise<ReadonlyMap<JobText, Plan>> {
  if (file === '-' && (options.eachLine ?? options.eachRow) === '-')
    throw new RoostError('USAGE', 'the job file and its items cannot both be standard input')
  // Expand --each first, because a script's output file names depend on whether it is an array.
  const overrides = await expandItems(
    { ...jobFieldsOf(options), ...startFieldsOf(options), ...options.foreground },
    process.cwd(),
    known,
    { hasDependencies: true, isAwaited: true },
  )
  const { args = [], sbatch = [], wrap } = options
  const jobs = await readSubmittedJobs(context, file, {
    overrides: overrides.raw,
    args,
    sbatch,
    wrap,
    original,
    uriMap: uriMapOf(options),
  })
  if (
    options.name !== undefined &&
    jobs.length > 1 &&
    options.dependency === undefined &&
    jobs.some(({ description }) => description.after)
  )
    throw new RoostError('USAGE', `--name cannot rename the jobs in ${file}, because they refer to each other by name`)
  for (const { notes } of jobs) for (const note of notes) context.output.progress(note, 'warning')
  if (!jobs[0]?.flags?.quiet)
    for (const { remarks = [] } of jobs)
      for (const remark of remarks) context.output.progress(remark, undefined, remark)
  const directory = file === '-' ? process.cwd() : dirname(resolve(file))
  const modifiedMs = wrap === undefined ? modifiedMsOf(file) : 0
  const given = [...localInputs(options), ...jobs.flatMap(({ inputs = [] }) => inputs)]
  const isAwaited = options.wait ?? jobs[0]?.flags?.wait ?? false
  const plans = new Map<JobText, Plan>()
  for (const [position, job] of jobs.entries()) {
    if (job.description.interactive && !options.foreground)
      throw job.placed(malformedJob(['interactive'], 'only `roost run` can start an interactive job'))
    const fields = withImpliedFolder(withActiveEnvironment(job), expectsSlurm(job.script?.text ?? ''))
    const { run } = job.description
    const timing = { hasDependencies: Boolean(job.description.after || job.description.singleton), isAwaited }
    const {
      raw,
      inputs: added,
      items,
      notes,
    } = overrides.items
      ? await withTiming({ ...overrides, raw: fields }, timing)
      : await expandItems(fields, directory, known, timing)
    const listed = inputsOf(job.description, directory)
      .map((input) => given.find(({ name }) => name === input.name) ?? input)
      .concat(localInputs(options).slice(STAGE_COUNT_MAX))
    const plan = checked({
      raw,
      inputs: [...listed, ...added],
      items,
      notes,
      yes: options.yes,
      fresh: options.fresh,
      secrets: job.secrets,
      exported: job.secrets,
      typed: job.script
        ? { code: job.script.text, words: args, activates: job.script.activates }
        : typeof run === 'string'
          ? { code: run }
          : { words: run },
      envFromDirectory: options.envFrom === undefined ? directory : '.',
      ...(modifiedMs !== undefined && {
        recipe: { directory: process.cwd(), options, source: { file, position, modifiedMs } },
      }),
    })
    await checkInputs(listed)
    await checkEnvironment(plan)
    plans.set({ ...job, raw, description: readDescription(raw) }, plan)
  }
  return plans
}

/** Settles the items of the command line, which were listed before the file showed whether they must stay provisional. */
async function withTiming(job: Expanded, timing: ItemTiming): Promise<Expanded> {
  const early = earlyItemsOf(job)
  return early && !(timing.hasDependencies && timing.isAwaited) ? relistItems(job, early, timing) : job
}

/** Resolves `env-from: active` to the environment that a script activates, or else to that of the shell. */
function withActiveEnvironment({ raw, script, description: { envFrom } }: JobText): JobFields {
  const fields = raw as JobFields
  if (envFrom?.file !== ACTIVE_ENVIRONMENT) return fields
  const file = script?.activates ?? activeReference(process.env)
  return file ? { ...fields, 'env-from': { ...envFrom, file } } : fields
}

/** Returns when a job file was last changed, or undefined if it cannot be read again. */
export function modifiedMsOf(file: string): number | undefined {
  const stats = file === '-' || file.startsWith('/dev/') ? undefined : statSync(file, { throwIfNoEntry: false })
  return stats?.isFile() ? stats.mtimeMs : undefined
}

/** Converts the options that say when a job may start into job fields. */
function startFieldsOf({ dependency, begin, deadline, hold }: SbatchFlags): JobFields {
  return {
    ...(dependency !== undefined && dependenciesOf(dependency)),
    ...(begin !== undefined && { begin: instantOf('--begin', begin) }),
    ...(deadline !== undefined && { deadline: instantOf('--deadline', deadline) }),
    ...(hold && { hold }),
  }
}

function dependenciesOf(list: string): JobFields {
  try {
    return dependencyFields(list)
  } catch (cause) {
    throw new RoostError('USAGE', `--dependency ${list}: ${asRoostError(cause).message}`, { cause })
  }
}

function instantOf(flag: string, text: string): string {
  const timeMs = parseTimeMs(text, Date.now())
  if (timeMs === undefined) throw new RoostError('USAGE', `${flag} ${text}: expected ${TIME_EXAMPLES}`)
  return new Date(timeMs).toISOString()
}
