import { resolve } from 'node:path'
import { asRoostError, EXIT, RoostError } from '../../../overlay/index.ts'
import type { ExportReport, RecoveryReport } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'

const HEADLINES = { lost: 'no quorum', rebuilt: 'rebuilt', unrecoverable: 'cannot be rebuilt' } as const

/** `roost recover`: shows the groups that have lost their quorum and, with `--yes`, rebuilds them. */
export async function recover(session: Session, [volume]: readonly string[], flags: Flags): Promise<void> {
  const { output } = session
  if (volume !== undefined && (flags['export'] !== undefined || flags['discard']))
    throw new RoostError('USAGE', '--export and --discard apply to the whole machine', { hint: 'omit the volume' })
  const route =
    volume === undefined ? '/vo/recovery' : `/vo/recovery/volumes/${encodeURIComponent(volume.replace(/:\/?$/, ''))}`
  if (typeof flags['export'] === 'string') return exportTo(session, flags['export'])
  if (flags['discard']) return discard(session)
  const report = await (flags['yes'] ? rebuild(session, route) : get<RecoveryReport>(session, route))
  const { groups, setAside, warnings } = report
  output.document(report)
  for (const group of groups) printGroup(session, group)
  if (groups.length === 0 && warnings.length > 0)
    output.line('nothing to recover: the machines that were not examined are up, and may have the missing votes')
  else if (groups.length === 0)
    output.line(`nothing to recover: ${volume ?? 'every job log and volume on the reachable machines'} has a quorum`)
  for (const { title } of setAside) output.line(`${title}: this machine has set aside changes that a recovery left out`)
  if (setAside.length > 0)
    output.progress(
      "a volume's files merge by themselves; save anything else with `roost recover --export DIR`, then run `roost recover --discard`",
    )
  for (const warning of warnings) output.progress(`warning: ${warning}`)
  const states = new Set(groups.map(({ state }) => state))
  const missing = [...new Set(groups.flatMap((group) => group.missing))].join(', ')
  const startable = namesToStart(groups)
  const command = `roost recover ${volume === undefined ? '' : `${volume} `}--yes`
  if (states.has('lost') && flags['yes']) output.progress('only an admin can rebuild what still has no quorum')
  else if (states.has('lost'))
    output.progress(
      startable
        ? `nothing was changed. If ${startable} can be started, do that first. Otherwise run \`${command}\``
        : `nothing was changed; run \`${command}\` to rebuild`,
    )
  if (states.has('rebuilt') && missing)
    output.progress(
      `if a missing machine (${missing}) returns, its newer files are merged; if it is lost, an admin removes it with \`roost node rm NAME\``,
    )
  if (!states.has('unrecoverable')) return
  if (namesToStart(groups.filter(({ state }) => state === 'unrecoverable')))
    output.progress('without a surviving replica, start one of the missing machines or restore it from a backup')
  if (flags['yes']) session.exit(EXIT.unreachable)
}

function namesToStart(groups: RecoveryReport['groups']): string {
  const names = groups.flatMap(({ missing, revoked = [] }) => missing.filter((name) => !revoked.includes(name)))
  return [...new Set(names)].join(', ')
}

async function rebuild(session: Session, route: string): Promise<RecoveryReport> {
  session.output.progress('examining the replicas on all machines')
  try {
    return await send<RecoveryReport>(session, 'POST', route)
  } catch (cause) {
    const { code, message } = asRoostError(cause)
    if (code !== 'DENIED') throw cause
    throw new RoostError(code, message, {
      cause,
      hint: "ask the volume's owner or an admin, or become one with `roost vo recover FILE`; `roost recover --export DIR` saves this machine's files without either",
    })
  }
}

function printGroup({ output }: Session, group: RecoveryReport['groups'][number]): void {
  const { title, state, replicas, missing, revoked = [], source, contents, mayLose, warnings } = group
  const noteOn = (name: string): string =>
    revoked.includes(name) ? ' (revoked)' : missing.includes(name) ? ' (missing)' : ''
  output.line(`${title}: ${HEADLINES[state]}`)
  if (replicas.length > 0) output.line(`  replicas     ${replicas.map((name) => name + noteOn(name)).join(', ')}`)
  if (source) output.line(`  best copy    on ${source}${contents ? `, with ${contents}` : ''}`)
  for (const loss of mayLose) output.line(`  may be lost  ${loss}`)
  for (const warning of warnings) output.line(`  note         ${warning}`)
}

async function exportTo(session: Session, directory: string): Promise<void> {
  const report = await send<ExportReport>(session, 'POST', '/node/set-aside/export', { directory: resolve(directory) })
  const { filesCount, skippedCount, skipped } = report
  session.output.document(report)
  for (const { path, reason } of skipped) session.output.progress(`skipped ${path}: ${reason}`)
  session.output.line(`wrote ${filesCount} of ${filesCount + skippedCount} files to ${report.directory}`)
  if (skippedCount > 0) session.exit(EXIT.failed)
}

async function discard(session: Session): Promise<void> {
  const report = await send<{ discarded: RecoveryReport['setAside'] }>(session, 'DELETE', '/node/set-aside')
  session.output.document(report)
  for (const { title } of report.discarded) session.output.line(`${title}: deleted the set-aside replica`)
  if (report.discarded.length === 0) session.output.line('this machine has no set-aside changes')
}
