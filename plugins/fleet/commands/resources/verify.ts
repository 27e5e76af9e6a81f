import { readFile, stat } from 'node:fs/promises'
import { homedir } from 'node:os'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { EXIT } from '../../../../overlay/index.ts'
import { oneLine, ProgressLine } from '../../../../lib/terminal/index.ts'
import type { Target } from '../../service/agent/index.ts'
import type { DriftReport, DriftReports } from '../../service/resources/index.ts'
import { foldNames, selectTargets } from '../agent/index.ts'
import { lineDiff } from '../line-diff.ts'
import { request, signedRequest } from '../requests.ts'

const BATCH_COUNT = 32
const DIFF_BYTES_MAX = 256 * 1024

type Drift = DriftReport['drift'][number]

/** `roost fleet verify`: exits with 1 unless every machine was checked and matches its profile. */
export async function verify(
  context: CommandContext,
  { where, local }: { where?: string; local?: boolean },
): Promise<void> {
  const { output } = context
  const nodes = local
    ? (await request<DriftReports>(context, 'GET', '/drift')).nodes
    : await gather(context, await selectTargets(context, where))
  output.document({ nodes })
  printReports(context, nodes)
  const edits = output.json ? [] : nodes.flatMap(({ drift }) => drift.filter(isEdit))
  if (local) await printDiffs(context, edits)
  else if (edits.length > 0) output.progress('`roost fleet verify --local` on a machine shows the edited lines')
  if (nodes.some((node) => hasDrifted(node) || node.error !== undefined || node.version === undefined))
    context.exit(EXIT.failed)
}

/** Reports those of the machines that have drifted from the profiles that they have now. */
export async function printDrift(
  context: CommandContext,
  machines: readonly Pick<Target, 'id' | 'name'>[],
): Promise<void> {
  const reports = await gather(
    context,
    machines.map(({ id, name }) => ({ id, name, isUp: true, isEnrolled: true })),
  )
  printReports(
    context,
    reports.filter((report) => hasDrifted(report) || report.error !== undefined),
  )
}

function printReports({ output }: CommandContext, nodes: readonly DriftReport[]): void {
  for (const [text, group] of Map.groupBy(nodes, describe)) output.line(`${foldNames(group)}: ${text}`)
  if (nodes.some(hasDrifted)) output.progress('`roost fleet rollout` brings machines back to their profiles')
}

/** Compares this machine's files with the text in its profile. An edit may hold a secret, so it stays on the machine. */
async function printDiffs(context: CommandContext, edits: readonly Drift[]): Promise<void> {
  if (edits.length === 0) return
  const { profile } = await request<{ profile: { files?: Record<string, { content?: unknown }> } }>(
    context,
    'GET',
    '/profile',
  )
  for (const { name } of edits) {
    const expected = profile.files?.[name]?.content
    const actual = await readSmallFile(name.replace(/^~/, () => homedir())).catch(() => undefined)
    if (typeof expected === 'string' && actual !== undefined)
      context.output.line([`${oneLine(name)} (- profile, + this machine):`, ...lineDiff(expected, actual)].join('\n'))
    else context.output.progress(`no diff for ${oneLine(name)}: it is downloaded, unreadable or too large`)
  }
}

async function readSmallFile(path: string): Promise<string | undefined> {
  return (await stat(path)).size > DIFF_BYTES_MAX ? undefined : readFile(path, 'utf8')
}

function isEdit({ kind, expected, actual }: Drift): boolean {
  return kind === 'files' && [expected, actual].every((state) => state.startsWith('sha256 '))
}

async function gather(context: CommandContext, targets: readonly Target[]): Promise<DriftReport[]> {
  const asked = targets.filter(({ isUp, isEnrolled }) => isUp && isEnrolled !== false).map(({ id }) => id)
  const reports = new Map<string, DriftReport>()
  using progress = new ProgressLine(context.output)
  for (let start = 0; start < asked.length; start += BATCH_COUNT) {
    progress.update(() => `checked ${start} of ${asked.length} machines`)
    const body = { nodes: asked.slice(start, start + BATCH_COUNT) }
    const { nodes } = await signedRequest<DriftReports>(context, '/verify', 'fleet.verify', body)
    for (const report of nodes) reports.set(report.id, report)
  }
  return targets.map(({ id, name, isUp }) => ({
    ...(reports.get(id) ?? { id, drift: [], error: isUp ? 'not enrolled' : 'unreachable' }),
    name,
  }))
}

function hasDrifted({ drift }: DriftReport): boolean {
  return drift.some(({ skipped }) => !skipped)
}

function describe(report: DriftReport): string {
  const { error, version, drift } = report
  if (error !== undefined) return `not checked: ${oneLine(error)}`
  if (version === undefined) return 'not reached by a rollout yet'
  const lines = drift.map((one) => {
    const { kind, name, expected, actual, skipped } = one
    if (isEdit(one)) return `${kind} ${name}: its contents differ from the profile`
    if (kind === 'files' && actual === 'absent') return `${kind} ${name}: missing`
    if (name === '*') return `${kind}: ${actual}`
    return `${kind} ${name}: ${skipped ? actual : `${actual} (expected ${expected})`}`
  })
  return [
    `${hasDrifted(report) ? 'drifted from' : 'in line with'} version ${version}`,
    ...lines.map((line) => oneLine(line)),
  ].join('\n  ')
}
