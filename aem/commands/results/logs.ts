import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { inLocalTime } from '../../../lib/terminal/index.ts'
import {
  hasElement,
  isFinal,
  LISTED_COUNT_MAX,
  OUTPUT_STREAMS,
  parseElementId,
  parseUnitId,
  submittedIdOf,
} from '../../protocol/index.ts'
import { findJob, placedOf, shortId, showJob, unitName, unitOutput, type UnitName } from '../../client/index.ts'
import { OutputWriter } from './output-writer.ts'
import { sweepOutputOf, type SweepOptions, type SweepOutput } from './sweep-output.ts'
import { sharesOutput, watchJob } from './watch.ts'
import type { Job, ResultPlan } from '../../service/index.ts'
import { findPlan, missingUnitsError } from './plan.ts'

export interface LogsOptions extends SweepOptions {
  readonly follow?: true
  readonly unit?: number
  readonly attempt?: number
  /** Leaves out what only helps a person: automatic labels, and notes about units that have not started. */
  readonly isForProgram?: true
}

/** `roost logs JOB`: prints each unit's output in turn. With `--follow`, streams all units until the job ends. */
export async function logs(context: CommandContext, name: string, options: LogsOptions): Promise<void> {
  if (Number.isNaN(options.unit)) throw new RoostError('USAGE', '--unit must be a whole number')
  if (Number.isNaN(options.attempt)) throw new RoostError('USAGE', '--attempt must be a whole number')
  const { unit, attempt } = options
  if (options.follow && attempt !== undefined)
    throw new RoostError('USAGE', '--follow cannot be combined with --attempt')
  const job = await findJob(context, name).catch(async (thrown: unknown) => {
    const plan = await findPlan(context, name, attempt).catch(async () => {
      throw (await missingElementError(context, name, thrown)) ?? thrown
    })
    await printPlan(context, plan, options, await sweepOutputOf(context, plan.id, options))
  })
  if (!job) return
  const isOwn = async (): Promise<boolean> => (await showJob(context, job.id)).description !== undefined
  // A program gets warnings as output, after which it could no longer be told that it is denied.
  if (job.warning && !options.follow && (!options.isForProgram || (await isOwn())))
    context.output.progress(inLocalTime(job.warning.text), 'warning')
  if (unit !== undefined && !job.array && unit >= job.units.length)
    throw new RoostError('UNIT_NOT_FOUND', `job ${job.id} has no unit ${unit} (it has ${job.units.length})`)
  const isSeveral = (job.array !== undefined || job.units.length > 1) && unit === undefined
  const label = isLabelled(options, isSeveral)
  const sweep = await sweepOutputOf(context, job.id, options)
  if (options.follow && !(job.isStale && isFinal(job.state))) {
    const { readError } = await watchJob(context, job.id, {
      ...sweep,
      label,
      isShared: sharesOutput(job, unit),
      isTerminal: process.stdout.isTTY,
      record: true,
      lastNumber: job.lastNumber,
      signal: context.signal,
      ...(unit !== undefined && { unit }),
    })
    if (readError) throw readError
    return
  }
  // A large array may have been cancelled early, so do not ask about each of its elements.
  if ((job.array?.count ?? 0) > LISTED_COUNT_MAX)
    return printPlan(context, await findPlan(context, job.id, attempt), options, sweep)
  if (attempt === undefined && !options.isForProgram && job.attempt > 1 && job.checkpoints?.kept.length)
    context.output.progress(
      `this is only attempt ${job.attempt}; \`roost logs -f ${job.id}\` includes the attempts that it continues`,
      'warning',
    )
  if (
    parseElementId(job.id) &&
    attempt === undefined &&
    job.attempt <= 1 &&
    job.units.every(({ unitId }) => unitId === undefined)
  )
    return options.isForProgram ? undefined : noteUnstartedElement(context, job)
  const failures: RoostError[] = []
  for await (const { job: placed, element } of placedOf(context, job))
    for (const { index, state, reason, unitId } of placed.units) {
      if (unit !== undefined && unit !== index) continue
      const isWaiting = attempt === undefined && (state === 'starting' || unitId === undefined)
      if (isWaiting && options.isForProgram) continue
      if (isWaiting)
        context.output.progress(`unit ${unitName(index, element)} has not started: ${inLocalTime(reason)}`, 'warning')
      else
        await printUnit(
          context,
          { id: placed.id, index, attempt },
          { element, label, tag: sweep.tagOf?.(element) },
        ).catch(async (thrown: unknown) => {
          // One unreachable node must not hide the output of the other units.
          if (!isSeveral) throw thrown
          const error = asRoostError(thrown)
          if (error.code === 'DENIED' && !(await isOwn())) throw thrown
          context.output.progress(`unit ${unitName(index, element)}: ${error.message}`, 'warning')
          // A unit that never ran in this attempt has no output to miss.
          if (error.code !== 'RECORD_NOT_FOUND') failures.push(error)
        })
    }
  const [failure] = failures
  if (failure)
    throw new RoostError(failure.code, `could not read the output of ${failures.length} of the job's units`, {
      cause: failure,
      hint: 'check their nodes with `roost nodes`, or select a unit with --unit',
    })
}

/** An element knows nothing of what holds up its whole array, such as a dependency. */
async function noteUnstartedElement(context: CommandContext, job: Job): Promise<void> {
  const array = isFinal(job.state) ? undefined : await findJob(context, submittedIdOf(job.id))
  const { reason } = array && array.startedAtMs === undefined ? array : job
  context.output.progress(
    `element ${parseElementId(job.id)!.element} has not started: ${inLocalTime(reason)}`,
    'warning',
  )
}

/** Explains why `ARRAY_N` was not found, if the array itself is there. */
async function missingElementError(
  context: CommandContext,
  name: string,
  cause: unknown,
): Promise<RoostError | undefined> {
  const [, arrayName, element] = /^(.+)_(\d+)$/.exec(name) ?? []
  if (arrayName === undefined || asRoostError(cause).code !== 'JOB_NOT_FOUND') return undefined
  // Otherwise the first error already says that the job is missing.
  const job = await findJob(context, arrayName).catch(() => undefined)
  if (!job || job.array?.groups.some((group) => hasElement(group, Number(element)))) return undefined
  const id = shortId(job.id)
  return new RoostError('JOB_NOT_FOUND', `job ${id} ${job.array ? `has no element ${element}` : 'is not an array'}`, {
    cause,
    hint: job.array ? `see its elements with \`roost show ${id}\`` : `use \`roost logs ${id}\``,
  })
}

/** Prints the units that have started, or what remains of a job whose log was lost with its submit node. */
async function printPlan(
  context: CommandContext,
  plan: ResultPlan,
  options: LogsOptions,
  { tagOf }: SweepOutput,
): Promise<void> {
  const units = plan.units.filter(({ index }) => index === (options.unit ?? index))
  const label = isLabelled(options, units.length > 1)
  let failure: unknown = missingUnitsError(plan)
  for (const { unitId, node, element } of units) {
    const { jobId: id, ...unit } = parseUnitId(unitId)!
    await printUnit(context, { id, node, ...unit }, { element, label, tag: tagOf?.(element) }).catch(
      (thrown: unknown) => (failure ??= thrown),
    )
  }
  if (failure) throw failure
}

function isLabelled({ label, tag, isForProgram }: LogsOptions, isSeveral: boolean): boolean {
  return label === true || (isSeveral && !tag && !isForProgram && process.stdout.isTTY === true)
}

interface PrintOptions {
  readonly element: number | undefined
  readonly label: boolean
  readonly tag: string | undefined
}

async function printUnit(context: CommandContext, unit: UnitName, shown: PrintOptions): Promise<void> {
  let truncation: unknown
  let gap: RoostError | undefined
  const onGap = (error: RoostError): void => void (gap ??= error)
  for (const stream of OUTPUT_STREAMS) {
    const writer = new OutputWriter(context.output, { ...shown, stream, unit: unit.index, record: true })
    try {
      for await (const chunk of unitOutput(context, unit, { stream, follow: false, onGap })) {
        await writer.write(chunk)
        await context.output.drained?.()
      }
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'RESULTS_UNAVAILABLE') throw thrown
      truncation ??= thrown
    } finally {
      await writer.end()
    }
  }
  if (truncation) throw truncation
  // A service keeps only its newest output, and the warning about the rest is enough.
  if (gap && !(await showJob(context, unit.id).catch(() => undefined))?.description?.service)
    throw new RoostError(gap.code, `the output of job ${unit.id} is incomplete: ${gap.message}`, {
      cause: gap,
      hint: 'its node has deleted the start; run the job again to get all of it',
    })
}
