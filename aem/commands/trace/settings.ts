import { RoostError, type Plain } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { commandText, isLauncher, RUN_LABELS, submittedIdOf, type JobFields } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { loadNodeNamer, readingHeaders, requestJson, shortId, showJob, withUpdates } from '../../client/index.ts'
import { loadResultFiles } from '../results/index.ts'
import type { SettingChange } from '../../service/index.ts'

/** What a run was asked to do and where it ran, as texts by name. */

/** The fields that are compared in another way, or that differ between any two runs. */
const SKIPPED: ReadonlySet<string> = new Set([
  'run',
  'env',
  'secrets',
  'stage.snapshot',
  'stage.directory',
  'stage.results',
  `labels.${RUN_LABELS.first}`,
  `labels.${RUN_LABELS.partOf}`,
  `labels.${RUN_LABELS.startsOver}`,
])

export type Settings = ReadonlyMap<string, string | undefined>

/** Returns one of the user's jobs with its description. Throws `DENIED` for another member's. */
export async function ownRun(context: CommandContext, name: string): Promise<Job> {
  const job = await showJob(context, name)
  if (!job.description)
    throw new RoostError('DENIED', `only its owner may read the command and files of job ${shortId(job.id)}`, {
      hint: 'list your own jobs with `roost ps --all --member me`',
    })
  if (job.sealed !== undefined)
    throw new RoostError('RESULTS_UNAVAILABLE', `cannot read job ${shortId(job.id)}: ${job.sealed}`, {
      hint: 'start the machine that it was submitted on, and try again',
    })
  return job
}

export async function settingsOf(context: CommandContext, job: Job): Promise<Settings> {
  const id = submittedIdOf(job.id)
  const raw = await requestJson<JobFields>(context, `/jobs/${id}/description`, {
    headers: await readingHeaders(context, id),
  })
  const { run, stage } = job.description!
  return new Map([
    ['command', commandText(run)],
    ['folder', stage.directory],
    ...checkoutSettings(job),
    ['machine', (await machinesOf(context, job)).join(', ') || undefined],
    ['outcome', job.exitCode ? `${job.status} with ${job.exitCode}` : job.status],
    ...flattened(withUpdates(raw, job), ''),
  ])
}

export function checkoutSettings({ branch, commit }: Pick<Job, 'branch' | 'commit'>): [string, string | undefined][] {
  return [
    ['branch', branch],
    ['commit', commit?.replace(/(?<=^.{10})[0-9a-f]+/, '')],
  ]
}

/** Returns a job's variables. Only the names of secrets are recorded. */
export function variablesOf({ description }: Job): Settings {
  const { env, secrets = [] } = description!
  return new Map([...Object.entries(env), ...secrets.map((name) => [name, '(secret)'] as const)].sort())
}

/** Returns the text of a submitted script, which is part of the command and not among the inputs. */
export function scriptTextOf({ description }: Job): string | undefined {
  return isLauncher(description!.run) ? description!.run[4] : undefined
}

export async function machinesOf(context: CommandContext, { id }: Job): Promise<string[]> {
  const { findPlan } = await loadResultFiles()
  const named = { ...context, output: { ...context.output, json: false } }
  const [{ units, otherUnits = [] }, nameOf] = await Promise.all([findPlan(context, id), loadNodeNamer(named)])
  return [...new Set([...units, ...otherUnits].map(({ node }) => nameOf(node)))].sort()
}

export function settingChanges(from: Settings, to: Settings): SettingChange[] {
  const names = [...new Set([...from.keys(), ...to.keys()])]
  return names.flatMap((name) =>
    from.get(name) === to.get(name) ? [] : { name, from: from.get(name), to: to.get(name) },
  )
}

function flattened(fields: JobFields, prefix: string): [string, string][] {
  return Object.entries(fields).flatMap(([key, value]: [string, Plain]): [string, string][] => {
    const name = prefix + key
    if (SKIPPED.has(name) || value === undefined || value === null) return []
    if (typeof value === 'object' && !Array.isArray(value)) return flattened(value as JobFields, `${name}.`)
    return [[name, typeof value === 'string' ? value : JSON.stringify(value)]]
  })
}
