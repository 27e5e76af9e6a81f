import type { CommandContext } from '../../../overlay/contract/index.ts'
import { OUTPUT_STREAMS, parseUnitId } from '../../protocol/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { nodesText, shortId, unitOutput } from '../../client/index.ts'

/** How much of each stream is searched. A script that could not start its program prints little. */
const SEARCHED_BYTES_MAX = 64 * 1024
const ERRORS_SHOWN_MAX = 3
/** The messages of bash, dash, srun and Python about something that the node lacks. */
const MISSING =
  /(?:(?<=\/script: )(?:line )?\d+: |^srun: |^slurmstepd: |^\S{0,200}python[\d.]*: )[ -~]{1,300}(?:not found|No such file or directory|Permission denied)$|^ModuleNotFoundError: [ -~]{1,200}$/gm
/** The worker's warning that a predecessor has replaced a file of the folder (inherited-results.ts). */
const LOST_EDIT = /(?<=^roost: )job \w+: wrote [ -~]{1,400} does not see your edit$/gm

/**
 * Warns if the first unit's output shows that a program, file or edit was missing. Without `set -e`, a script ends as
 * done regardless, and the message is in a file that the user may never open.
 */
export async function warnOfScriptErrors(context: CommandContext, { units: [first] }: ResultPlan): Promise<void> {
  if (!first) return
  const { jobId: id, ...unit } = parseUnitId(first.unitId)!
  const errors = new Set<string>()
  for (const stream of OUTPUT_STREAMS) {
    const text = await startOf(unitOutput(context, { id, node: first.node, ...unit }, { stream, follow: false }))
    for (const [error] of [...text.matchAll(LOST_EDIT), ...text.matchAll(MISSING)]) errors.add(error)
  }
  for (const error of [...errors].slice(0, ERRORS_SHOWN_MAX))
    context.output.progress(
      `job ${shortId(id)} reported: ${error} (on ${await nodesText(context, [first.node])})`,
      'warning',
    )
}

async function startOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  let text = ''
  try {
    for await (const chunk of chunks) {
      text += Buffer.from(chunk).toString('latin1')
      if (text.length >= SEARCHED_BYTES_MAX) break
    }
  } catch {
    // Unreadable output must not fail a command that has fetched the results.
  }
  return text
}
