import type { CommandContext } from '../../../overlay/contract/index.ts'
import { isInPlace, resumeOf, type JobDescription } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { shortId } from '../../client/index.ts'

/** Tells a person who is about to work inside a job what a move would do to that work, unless the files would follow. */
export function warnIfWorkStaysBehind(output: CommandContext['output'], { id, attempt, description }: Job): void {
  if (!description || !startsOver(description as JobDescription)) return
  output.progress(
    `if job ${shortId(id)} is moved, it starts without the files that you write in it; \`roost get ${shortId(id)} --attempt ${attempt}\` then fetches them. With --resume, they move with a job`,
    'warning',
  )
}

function startsOver(job: JobDescription): boolean {
  const isKept = resumeOf(job) !== undefined || job.checkpoint !== undefined || isInPlace(job.stage)
  return !isKept && job.retries.nodeLoss > 0 && !job.interactive?.input
}
