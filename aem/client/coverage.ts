import type { CommandContext } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { Coverage, JobList } from '../service/index.ts'
import { shortId } from './format.ts'

/** The maximum number of nodes that a warning or an error names. `--json` lists all of them. */
const NAMED_COUNT_MAX = 10

/** Prints `text` for an empty result, unless the result may only be empty because nodes are unreachable. */
export function reportEmpty({ output }: CommandContext, { unreached, isDegraded }: Coverage, text: string): void {
  if (!isDegraded) output.line(unreached.length === 0 ? text : `on the machines that answered: ${text}`)
}

/** Warns on stderr about the nodes that are missing from a result. */
export function warnUnreached({ output }: CommandContext, { unreached }: Coverage): void {
  for (const { node, name = shortId(node), reason, hasLocalCopy } of unreached.slice(0, NAMED_COUNT_MAX))
    output.progress(`no ${hasLocalCopy ? 'current ' : ''}data from ${name}: ${reason}`, 'warning')
  if (unreached.length > NAMED_COUNT_MAX)
    output.progress(`no data from ${unreached.length - NAMED_COUNT_MAX} more`, 'warning')
}

/** Throws if a result is degraded, and otherwise warns about missing nodes. `subject` names it: "the job list". */
export function requireCoverage(
  context: CommandContext,
  coverage: Coverage & Pick<JobList, 'isStale'>,
  subject: string,
): void {
  const { unreached, isDegraded } = coverage
  const isCovered = coverage.isStale && unreached.every((one) => one.hasLocalCopy || one.code !== 'GROUP_UNREACHABLE')
  if (!isDegraded || isCovered) return warnUnreached(context, coverage)
  const options = {
    certain: true,
    hint: 'start the machines that are down (see `roost nodes`); if they are revoked or lost, see `roost recover`',
  }
  const logs = unreached.filter(({ code }) => code === 'GROUP_UNREACHABLE').map(({ reason }) => reason)
  if (logs.length > 0)
    throw new RoostError('GROUP_UNREACHABLE', `${subject} is incomplete: ${abbreviate(logs, '; ')}`, options)
  const names = unreached.map(({ node, name = shortId(node) }) => name)
  throw new RoostError('PEER_UNREACHABLE', `${subject} is incomplete: cannot reach ${abbreviate(names, ', ')}`, options)
}

function abbreviate(items: readonly string[], separator: string): string {
  const shown = items.toSorted().slice(0, NAMED_COUNT_MAX).join(separator)
  return items.length > NAMED_COUNT_MAX ? `${shown} and ${items.length - NAMED_COUNT_MAX} more` : shown
}
