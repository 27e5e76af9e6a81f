import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { timeText } from '../../../../lib/terminal/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import {
  APPLY_ACTION,
  encodeContent,
  hashContent,
  namesText,
  pathText,
  planProfiles,
  problemText,
  requireNoProblems,
  type Change,
  type PlannedMachine,
  type Profile,
  type VersionHeader,
} from '../../profile/index.ts'
import { readDirectory } from '../../profile/read/index.ts'
import type { VersionReport } from '../../service/profiles/index.ts'
import { signedText } from '../../../../lib/common/signing/index.ts'
import { lineDiff } from '../line-diff.ts'
import { request } from '../requests.ts'
import { printDrift } from '../resources/index.ts'
import { describeCommit } from './git.ts'
import { listTargets, readMachines, readVersion } from '../sources.ts'

const OUTCOMES = { enrolled: 'same profile', 'not-enrolled': 'not enrolled', unreachable: 'did not answer' }

interface StoreOptions {
  readonly message?: string
}

export async function plan(context: CommandContext, dir: string, options: { offline?: boolean }): Promise<void> {
  const profiles = await readProfiles(context, dir)
  const summary = { hash: hashContent(encodeContent(profiles)), profilesCount: profiles.length }
  if (!options.offline) {
    const nodes = await printPlan(context, profiles)
    context.output.document({ ...summary, nodes })
    const deployed = nodes.filter(({ state, version }) => state === 'enrolled' && version > 0)
    if (!context.output.json) await printDrift(context, deployed)
    return
  }
  context.output.document(summary)
  context.output.line('the files are valid; without --offline, their merge is checked for each machine too')
}

export async function apply(context: CommandContext, dir: string, { message }: StoreOptions): Promise<void> {
  const profiles = await readProfiles(context, dir)
  const [newest] = await listVersions(context)
  await store(context, profiles, newest, { message: message ?? (await describeCommit(dir)) })
}

export async function rollback(context: CommandContext, to: string | undefined, options: StoreOptions): Promise<void> {
  const [newest, previous] = await listVersions(context)
  const wanted = to ?? previous?.version
  if (wanted === undefined) throw new RoostError('PROFILE_NOT_FOUND', 'there is no earlier version to restore')
  const { version, profiles } = await readVersion(context, String(wanted))
  const message = `rollback to version ${version}${options.message ? `: ${options.message}` : ''}`
  await store(context, profiles, newest, { message, restores: version })
}

export async function history(context: CommandContext): Promise<void> {
  const { output } = context
  const versions = await listVersions(context)
  output.document({ versions })
  if (versions.length === 0) return output.progress('no profiles are stored; run `roost fleet apply DIR`')
  const rows = versions.map(({ version, atMs, by, hash, message, problem }) => ({
    version,
    stored: timeText(atMs),
    by,
    hash: hash.slice(0, 8),
    message: `${message.replaceAll('\n', ' ')}${problem ? ` (no longer accepted: ${problem})` : ''}`,
  }))
  output.table(rows, ['version', 'stored', 'by', 'hash', 'message'])
}

async function listVersions(context: CommandContext): Promise<VersionReport[]> {
  return (await request<{ versions: VersionReport[] }>(context, 'GET', '/versions')).versions
}

async function readProfiles({ output }: CommandContext, dir: string): Promise<readonly Profile[]> {
  const { profiles, warnings } = await readDirectory(dir)
  for (const warning of warnings) output.progress(problemText(warning), 'warning')
  return profiles
}

/** Validates the profiles against every machine, and prints what would change. */
async function printPlan(context: CommandContext, profiles: readonly Profile[]): Promise<readonly PlannedMachine[]> {
  const { output } = context
  const machines = await readMachines(context, await listTargets(context))
  const { nodes, problems, warnings } = planProfiles(profiles, machines)
  requireNoProblems(problems)
  for (const warning of warnings) output.progress(problemText(warning), 'warning')
  for (const { name, error } of machines)
    if (error) output.progress(`the changes on ${name} are unknown: ${error}`, 'warning')
  for (const line of planLines(nodes)) output.line(line)
  if (nodes.some(({ changes }) => changes.some(({ path, before }) => path[0] === 'files' && before === undefined)))
    output.line('a new entry in files replaces any file at its path; the original returns when the entry is removed')
  return nodes
}

async function store(
  context: CommandContext,
  profiles: readonly Profile[],
  newest: VersionReport | undefined,
  note: Pick<VersionHeader, 'message' | 'restores'>,
): Promise<void> {
  const { output } = context
  const content = encodeContent(profiles)
  const hash = hashContent(content)
  const nodes = await printPlan(context, profiles)
  if (newest?.hash === hash && !newest.problem) {
    output.document({ ...newest, isNew: false, nodes })
    return output.line(`nothing to store: version ${newest.version} has the same profiles`)
  }
  const signed = signedText(await context.sign(APPLY_ACTION, { version: (newest?.version ?? 0) + 1, hash, ...note }))
  const body = { signed, content: content.toString('base64') }
  const stored = await request<VersionReport>(context, 'POST', '/versions', body)
  output.document({ ...stored, isNew: true, nodes })
  output.line(`stored version ${stored.version}; no machine changes until you run \`roost fleet rollout\``)
}

/** Describes a plan, grouping the machines that would change in the same way. */
export function planLines(nodes: readonly PlannedMachine[]): string[] {
  const changing = nodes.filter(({ changes }) => changes.length > 0)
  const others = nodes.filter(({ changes }) => changes.length === 0)
  const groups = Map.groupBy(changing, ({ changes }) => changes.flatMap(changeLines).join('\n'))
  return [
    ...[...groups].flatMap(([text, group]) => [`${namesText(group)}:`, text, '']),
    ...[...Map.groupBy(others, ({ state }) => state)].map(
      ([state, group]) => `${OUTCOMES[state]}: ${namesText(group)}`,
    ),
    `${changing.length} of ${nodes.length} machine${nodes.length === 1 ? '' : 's'} would change`,
  ]
}

function changeLines({ path, before, after }: Change): string[] {
  const head = `  ${before === undefined ? '+' : after === undefined ? '-' : '~'} ${pathText(path)}:`
  const values = [before, after].filter((value) => value !== undefined)
  if (values.every((value) => typeof value === 'string') && values.some((text) => text.trimEnd().includes('\n')))
    return [head, ...lineDiff(String(before ?? ''), String(after ?? ''))]
  return [`${head} ${values.map((value) => JSON.stringify(value)).join(' -> ')}`]
}
