import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { asRoostError, RoostError, type Plain } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { confirmCommand } from '../../../lib/terminal/index.ts'
import {
  canContinue,
  isFinal,
  isInstalledEnvironment,
  mergeFields,
  readDescription,
  RUN_LABELS,
  sandboxFileOf,
  subsetText,
  volumePathOf,
  type JobFields,
} from '../../protocol/index.ts'
import {
  fetchInputs,
  fetchItems,
  findReservation,
  itemFileOf,
  itemLabels,
  listItems,
  loadFolder,
  shortId,
  UNLISTED_ITEM,
  type ItemList,
} from '../../client/index.ts'
import { forViewing } from '../arguments.ts'
import { recallExported } from '../exported-variables.ts'
import { learnRerunsOf, withRunLabels } from '../grid-runs.ts'
import { jobFieldsOf, type JobOptions } from '../job-options.ts'
import { withEarlierResults, withStartLabel, type SweepOptions } from '../results/index.ts'
import { rerunsOf } from '../runs.ts'
import { isStillStopping, waitUntilStopped } from './cancelled-run.ts'
import { withContinuation } from './continuation.ts'
import { modifiedMsOf, planFile } from './file-plans.ts'
import { refuseDetachedSweep, runInForeground } from './follow.ts'
import { fetchPastJob, type PastJob } from './past-job.ts'
import { checked, recipeOf, submitDetached, variablesDigestOf, wasSignedHere, type Plan, type Recipe } from './plan.ts'
import { partToRepeat } from './repeated-part.ts'
import { dependenciesFor, linkedFilesFor, withoutResults, withoutStaleResults } from './rerun-links.ts'
import { planCommand } from './run.ts'
import { withLogins } from './staging-options.ts'

export interface RerunOptions extends JobOptions, SweepOptions {
  readonly failed?: true
  readonly same?: true
  readonly confirm?: true
  readonly detach?: true
  /** `false` if `--no-deps` is given. */
  readonly deps?: boolean
}

/** Fields that applied to the first run only, or that are worked out again. */
const DROPPED_FIELDS: ReadonlySet<string> = new Set(['after', 'after-mode', 'begin', 'deadline', 'hold', 'reservation'])

/**
 * `roost rerun JOB`: submits a job again and follows it like `run`. If it came from this machine, its job file, folder
 * and inputs are read again, because a rerun usually follows a fix. Otherwise the grid's copies are used. A resumable
 * job that ran out of time also gets the files that it wrote.
 */
export async function rerun(context: CommandContext, name: string, options: RerunOptions): Promise<void> {
  const { confirm, detach } = options
  const { output } = context
  refuseDetachedSweep(options)
  const viewing = await forViewing(context, 'using')
  let past = await fetchPastJob(viewing, name)
  if (detach && past.description.interactive) throw new RoostError('USAGE', 'an interactive job cannot be detached')
  if (isStillStopping(past.job)) {
    await waitUntilStopped(viewing, past.job)
    past = await fetchPastJob(viewing, past.job.id)
  }
  if (!isFinal(past.job.state))
    output.progress(`job ${shortId(past.job.id)} is still ${past.job.status}, so both may run at once`, 'warning')
  const planned = await planRerun(past.job.isStale ? viewing : context, past, options)
  if (typeof planned === 'string') {
    output.document({ id: null })
    return output.progress(planned)
  }
  const { plan, isRecorded } = planned
  // Without a local record, only the job's controller vouches for what the user is about to sign.
  if (confirm || (!options.yes && !isRecorded)) await confirmCommand(JSON.stringify(plan.raw), context.signal)
  if (!detach) return runInForeground(context, plan, options)
  await submitDetached(context, plan)
}

interface PlannedRerun {
  readonly plan: Plan
  /** Whether this machine has a record of the original submission. */
  readonly isRecorded: boolean
}

/** Builds the job that repeats an earlier one, or returns why there is nothing to repeat. */
export async function planRerun(
  context: CommandContext,
  past: PastJob,
  options: RerunOptions,
): Promise<PlannedRerun | string> {
  const {
    failed = false,
    same,
    confirm: _confirm,
    detach,
    label: _label,
    tag: _tag,
    keepOrder: _keepOrder,
    deps = true,
    ...overrides
  } = options
  const { after = [], stage } = past.description
  const sources = (stage.from ?? []).flatMap(({ url }) => sandboxFileOf(url) ?? [])
  await learnRerunsOf(context, [
    ...(past.description.array || failed ? [past.id] : []),
    ...[...after, ...sources].map(({ job }) => job),
  ])
  const part = await partToRepeat(context, past, failed)
  if (typeof part === 'string') return part
  const recipe = same ? undefined : usableRecipe(context, past)
  // The newest run of an array has the lines that were corrected for it.
  const { items, elements } = recipe
    ? await currentItems(context, past.job.array ? part.runs.at(-1)! : past, part.elements)
    : { items: undefined, elements: part.elements }
  const startsOver = overrides.fresh === true || overrides.resume === false
  const stored = startsOver && canContinue(past.description) ? withoutResults(past) : past
  const base = recipe
    ? await planFromFiles(context, past, { ...recipe, options: combined(recipe.options, overrides) }, items, !detach)
    : await planFromGrid(context, deps ? withoutStaleResults(context, stored) : stored, overrides)
  if (recipe && elements) await warnAboutBranch(context, recipe, [past, ...part.runs])
  const { array, wholeArray = array } = readDescription(base.raw)
  if (elements && !wholeArray)
    throw new RoostError('CONFLICT', 'the job file no longer describes an array', {
      hint: 'add --same to repeat the original',
    })
  const given = jobFieldsOf(overrides)
  const raw = {
    ...(deps && (await dependenciesFor(context, past.description, elements))),
    ...(await openReservation(context, past)),
    ...Object.fromEntries(Object.entries(base.raw).filter(([field]) => !DROPPED_FIELDS.has(field) || field in given)),
    ...(elements && wholeArray && { only: subsetText(wholeArray, elements) }),
  }
  const repeats = { id: past.id, isPartial: elements !== undefined }
  const labelled = withRunLabels(context, raw, past.description, repeats)
  const firstId = past.description.labels[RUN_LABELS.first] ?? past.id
  const unlinked = checked({
    ...base,
    replaces: elements ? undefined : [past.id, firstId, ...rerunsOf(context, firstId)],
    raw: mergeFields(labelled, await linkedFilesFor(context, past.description)),
    repeats,
  })
  const chained = checked(await withEarlierResults(context, unlinked))
  const linked = chained.raw
  const continued = {
    ...chained,
    raw: startsOver
      ? linked
      : part.runs.reduce((fields, run) => withContinuation(context, run, fields, { failed, deps }), linked),
  }
  const current = continued.raw === linked ? continued : await withStartLabel(context, continued)
  const plan = { ...chained, raw: current.raw as JobFields, hasFormerDefaults: past.job.hasFormerDefaults }
  warnAboutDestination(context, past, { failed, plan })
  const { envFrom } = readDescription(plan.raw)
  const isCapturedAgain = envFrom && isInstalledEnvironment(envFrom.file) && overrides.envFrom === undefined
  const onSigned = (signed: Plain): void => warnAboutEnvironment(context, past, signed)
  return {
    plan: isCapturedAgain ? { ...plan, onSigned } : plan,
    isRecorded: Boolean(base.recipe ?? recipe) || wasSignedHere(context, past),
  }
}

/** Returns the job's command line if its files are still here. Otherwise says that the stored ones are used. */
function usableRecipe(context: CommandContext, { id, description: { stage } }: PastJob): Recipe | undefined {
  const recipe = recipeOf(context, id)
  const path =
    recipe &&
    resolve(recipe.directory, 'file' in recipe.source && !('wrap' in recipe.options) ? recipe.source.file : '')
  if (recipe && path && existsSync(recipe.directory) && existsSync(path)) return recipe
  const reason = path ? `${path} no longer exists` : 'this machine has no record of where they came from'
  if (recipe || stage.snapshot || stage.in.length > 0)
    context.output.progress(`using the job's original files, because ${reason}`, 'warning')
  return undefined
}

/**
 * Chooses the items of a rerun. A whole job looks for them again. Single elements keep their numbers: corrected lines
 * replace the old ones, and items that have been removed are skipped. Throws `CONFLICT` if that leaves nothing to run, or
 * if a new line may be the correction of one that is gone.
 */
async function currentItems(
  context: CommandContext,
  past: PastJob,
  elements: readonly number[] | undefined,
): Promise<{ readonly items: ItemList | undefined; readonly elements: readonly number[] | undefined }> {
  const {
    each,
    stage: { directory = '' },
  } = past.description
  const file = itemFileOf(each)
  const canList = file === undefined || (file !== '-' && modifiedMsOf(resolve(directory, file)) !== undefined)
  const items = each && (elements || !canList) ? await fetchItems(context, past) : undefined
  const original = items && { items, columns: each?.columns }
  if (!each || !items || !elements || !canList) return { items: original, elements }
  const current = file === undefined ? undefined : await listItems(each, directory)
  if (JSON.stringify(current?.columns) !== JSON.stringify(each.columns))
    throw new RoostError('CONFLICT', `the columns of ${file} have changed`, {
      hint: 'rerun the whole job, or add --same to use the original table',
    })
  const [lines, chosen] = [current?.items, new Set(elements)]
  if (lines?.length === items.length && lines.every((line, at) => chosen.has(at + 1) || line === items[at]))
    return { items: current, elements }
  const listed = lines && new Set(lines)
  const itemOf = (index: number): string => items[index - 1] ?? ''
  const { remaining = [], gone = [] } = Object.groupBy(elements, (index) =>
    (listed?.has(itemOf(index)) ?? existsSync(resolve(directory, itemOf(index)))) ? 'remaining' : 'gone',
  )
  const labels = itemLabels(gone.map(itemOf), each)
  const known = new Set(items)
  const hasNewLines = lines?.some((line) => !known.has(line))
  if (gone.length > 0 && (hasNewLines || remaining.length === 0)) {
    const keepLines = file === undefined ? '' : 'correct lines in place without adding or moving others, '
    throw new RoostError('CONFLICT', `cannot repeat ${labels[0]}, which is no longer in ${file ?? directory}`, {
      hint: `${keepLines}rerun the whole job, or add --same to use the original items`,
    })
  }
  for (const label of labels)
    context.output.progress(`skipping ${label}, which is no longer in ${file ?? directory}`, 'warning')
  return { items: original, elements: remaining }
}

async function planFromFiles(
  context: CommandContext,
  past: PastJob,
  { directory, source, options, variables }: Recipe,
  items: ItemList | undefined,
  isAwaited: boolean,
): Promise<Plan> {
  if (directory !== process.cwd()) context.output.progress(`using the files in ${directory}`)
  process.chdir(directory)
  if ('words' in source)
    return planCommand(source.words, options, items, {
      hasDependencies: past.description.after !== undefined,
      isAwaited,
    })
  const { file, position, modifiedMs } = source
  // The controller could otherwise put variables such as LD_PRELOAD into a job that this machine signs.
  const isVerified = variables === variablesDigestOf(past.description)
  const original = isVerified ? { ...past.description, exported: recallExported(context, past.id) } : undefined
  if (!original && Object.keys(past.description.env).length > 0)
    context.output.progress(
      `cannot verify the variables of job ${shortId(past.id)}, so exported ones come from this shell`,
      'warning',
    )
  const jobs = [...(await planFile(context, file, { ...options, wait: isAwaited }, items, original))]
  const hasChanged = (modifiedMsOf(file) ?? 0) !== modifiedMs
  const named = jobs.filter(([job]) => job.description.name === past.description.name)
  const isSingle = jobs.length === 1 && position === 0
  const [, plan] =
    (named.length === 1 ? named[0] : !hasChanged || isSingle || named.length > 1 ? jobs[position] : undefined) ?? []
  if (!plan)
    throw new RoostError('CONFLICT', `${file} no longer has a job named ${past.description.name}`, {
      hint: 'add --same to repeat the original',
    })
  if (hasChanged)
    context.output.progress(`${file} has changed, and the new version is used; --same repeats the original`, 'warning')
  return { ...plan, raw: withLogins(plan.raw, options) as JobFields }
}

async function planFromGrid(context: CommandContext, past: PastJob, overrides: JobOptions): Promise<Plan> {
  if (overrides.in || overrides.envFrom !== undefined)
    throw new RoostError('USAGE', "--in and --env-from cannot change a job's stored files", {
      hint: 'start a new job with `roost run` or `roost submit`',
    })
  const items = await fetchItems(context, past)
  if (items?.[0] === UNLISTED_ITEM)
    throw new RoostError('CONFLICT', `job ${shortId(past.id)} was cancelled before it had any items`, {
      hint: 'rerun it without --same, on the machine that has its folder',
    })
  const remembered = Object.entries(recallExported(context, past.id) ?? {})
  const kept = remembered.filter(([name]) => !overrides.secret?.includes(name))
  const exported = kept.length > 0 ? Object.fromEntries(kept) : undefined
  const { secrets = [], tasks } = past.description
  if (tasks && remembered.length === 0 && secrets.length > 0)
    context.output.progress(`the original values of ${secrets.join(', ')} are unknown here`, 'warning')
  return {
    raw: mergeFields(past.raw, jobFieldsOf(overrides)),
    secrets: exported,
    exported,
    commit: past.job.commit,
    branch: past.job.branch,
    inputs: await fetchInputs(context, past),
    items: items && itemLabels(items, past.description.each),
    recipe: recipeOf(context, past.id),
  }
}

/** Warns if some elements are repeated on another Git branch than the one that the others' results come from. */
async function warnAboutBranch(
  { output }: CommandContext,
  { directory }: Recipe,
  runs: readonly PastJob[],
): Promise<void> {
  const onBranches = runs.filter(({ job }) => job.branch !== undefined)
  if (onBranches.length === 0) return
  const { branch, commit } = await (await loadFolder()).checkoutOf(directory)
  const other = onBranches.find(({ job }) => job.branch !== branch)
  if (other && commit !== undefined)
    output.progress(
      `the results will mix two branches: job ${shortId(other.id)} ran on ${other.job.branch}, and the folder is on ${branch ?? 'none'}; to avoid that, rerun the whole job`,
      'warning',
    )
}

/** Warns if the first run may already have created the directory that receives the outputs. */
function warnAboutDestination(
  { output }: CommandContext,
  { job, description }: PastJob,
  { failed, plan }: { readonly failed: boolean; readonly plan: Plan },
): void {
  const { to } = readDescription(plan.raw).stage
  const hasPublished = (job.array?.groups ?? [job]).some(({ state }) => state === 'done')
  if (
    to !== undefined &&
    to === description.stage.to &&
    volumePathOf(to) &&
    !to.includes('{job}') &&
    hasPublished &&
    !failed
  )
    output.progress(
      `the outputs cannot be stored while ${to} exists; remove it, or choose another with --to`,
      'warning',
    )
}

/** Warns if the installed environment is not the one that the first run captured. Its hash is known only when signing. */
function warnAboutEnvironment({ output }: CommandContext, { id, description }: PastJob, signed: Plain): void {
  if (readDescription(signed).envFrom?.sha256 !== description.envFrom?.sha256)
    output.progress(
      `the captured environment differs from that of job ${shortId(id)}, and the new one is used; --same repeats the original`,
      'warning',
    )
}

/** Adds options to those of the first run. Repeatable ones accumulate, with the added values last. */
function combined(first: JobOptions, added: JobOptions): JobOptions {
  const entries = Object.entries(added).map(([name, value]: [string, unknown]) => {
    const before = first[name as keyof JobOptions]
    return [
      name,
      Array.isArray(before) && Array.isArray(value)
        ? [...before.filter((one) => !value.includes(one)), ...value]
        : value,
    ]
  })
  return { ...first, ...(Object.fromEntries(entries) as JobOptions) }
}

async function openReservation(context: CommandContext, { description: { reservation } }: PastJob): Promise<JobFields> {
  if (reservation === undefined) return {}
  try {
    if (!isFinal((await findReservation(context, reservation)).state)) return { reservation }
  } catch (thrown) {
    if (asRoostError(thrown).code !== 'JOB_NOT_FOUND') throw thrown
  }
  context.output.progress(`reservation ${shortId(reservation)} has ended, so the job runs outside it`, 'warning')
  return {}
}
