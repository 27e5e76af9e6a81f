import { loadMemberNames, RoostError, type MemberNames, type Plain } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { inLocalTime, printableLine } from '../../../lib/terminal/index.ts'
import type { Why } from '../../service/index.ts'
import { findJob, readingHeaders, requestJson, shortId, withQueue } from '../../client/index.ts'
import { describeEstimate } from '../../protocol/index.ts'

/** The maximum number of nodes named for each reason. The rest are only counted. */
const NAMED_COUNT_MAX = 3

/**
 * `roost why JOB|FILE`: summarises why a job is not running and what would help, then groups the nodes by reason.
 * `--all` lists every node.
 */
export async function why(context: CommandContext, subject: string, options: { readonly all?: true }): Promise<void> {
  const warn = (text: string): void => context.output.progress(inLocalTime(text), 'warning')
  const answer = isFile(subject) ? await whyFile(context, subject) : await whyJob(context, subject, warn)
  const { output } = context
  output.document(answer)
  const members = await loadMemberNames(context)
  if (answer.job !== undefined)
    output.line(`${shortId(answer.job.id)} ${answer.job.status}: ${printableLine(inLocalTime(answer.job.reason))}`)
  output.line(printableLine(inLocalTime(members.inText(answer.headline))))
  if (answer.estimate) output.line(printableLine(describeEstimate(answer.estimate, Date.now())))
  if (answer.nodes.length > 0) {
    output.line('')
    if (options.all) showNodes(context, answer, members)
    else showGroups(context, answer, members)
  }
  if (!answer.isWhole) output.progress(`based on a sample of ${answer.nodes.length} nodes`, 'warning')
}

/** Returns whether the argument is a path. A job id never contains a dot or a slash. */
function isFile(subject: string): boolean {
  return subject === '-' || /[./]/.test(subject)
}

async function whyFile(context: CommandContext, file: string): Promise<Why> {
  const { readJob } = await import('../job-file.ts')
  return whyNot(context, (await readJob(file, context)).raw)
}

/** Asks the daemon which nodes could run a description that has not been submitted. */
export async function whyNot(context: CommandContext, description: Plain): Promise<Why> {
  const body = JSON.stringify({ description: await withQueue(context, description) })
  const why = await requestJson<Why>(context, '/why', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  })
  for (const warning of why.warnings ?? []) context.output.progress(warning, 'warning')
  return why
}

/** Asks the daemon why a submitted job is not running. */
export async function whyJob(context: CommandContext, name: string, warn?: (text: string) => void): Promise<Why> {
  try {
    const { id, warning } = await findJob(context, name)
    if (warning) warn?.(warning.text)
    return await requestJson<Why>(context, `/jobs/${id}/why`, { headers: await readingHeaders(context, id) })
  } catch (thrown) {
    if (!(thrown instanceof RoostError) || thrown.code !== 'JOB_NOT_FOUND') throw thrown
    throw new RoostError('JOB_NOT_FOUND', thrown.message, {
      cause: thrown,
      hint: `if you meant a file, use ./${name}`,
    })
  }
}

function showGroups({ output }: CommandContext, { groups, nodes }: Why, members: MemberNames): void {
  const names = new Map(nodes.map(({ id, name }) => [id, name || shortId(id)]))
  const rows = groups.map((group) => {
    const named = group.nodes.slice(0, NAMED_COUNT_MAX).map((id) => names.get(id) ?? shortId(id))
    const rest = group.count - named.length
    return {
      nodes: group.count,
      reason: inLocalTime(members.inText(group.text)),
      names: rest > 0 ? `${named.join(' ')} +${rest}` : named.join(' '),
    }
  })
  output.table(rows, ['nodes', 'reason', 'names'])
}

function showNodes({ output }: CommandContext, { nodes }: Why, members: MemberNames): void {
  const rows = nodes.map(({ id, name, reason, failed }) => ({
    node: shortId(id),
    name,
    reason: inLocalTime(
      members.inText(failed.length < 2 ? reason : `${reason}; also fails ${failed.slice(1).join(', ')}`),
    ),
  }))
  output.table(rows, ['node', 'name', 'reason'])
}
