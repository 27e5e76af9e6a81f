import { asRoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { STRAY_FILES_WARNING, warningsIn } from '../../protocol/index.ts'
import { jobEvents, shortId } from '../../client/index.ts'

/** Warns once if any unit of a job has left files in a place that is not fetched, or that only `--all` fetches. */
export async function warnOfUnfetched(context: CommandContext, id: string, { hasAll = false } = {}): Promise<void> {
  const warn = (text: string): void => context.output.progress(`job ${shortId(id)}: ${text}`, 'warning')
  const found: string[] = []
  try {
    for await (const event of jobEvents(context, id, { from: 1, follow: false }))
      for (const text of warningsIn(event))
        if (text.includes(STRAY_FILES_WARNING) && !(hasAll && text.includes(' --all`'))) found.push(text)
  } catch (thrown) {
    warn(`cannot check for files outside its folder: ${asRoostError(thrown).message}`)
  }
  if (found.length > 0) warn(found[0] + (found.length > 1 ? ` (and ${found.length - 1} more units)` : ''))
}
