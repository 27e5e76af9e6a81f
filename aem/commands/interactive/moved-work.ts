import type { CommandContext } from '../../../overlay/contract/index.ts'
import { isInPlace, resumeOf, type JobDescription } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { shortId } from '../../client/index.ts'

/** Tells a person who is about to work inside a job which of that work a move would leave behind. */
export function warnIfWorkStaysBehind(output: CommandContext['output'], { id, attempt, description }: Job): void {
  const job = description as JobDescription | undefined
  if (!job || job.retries.nodeLoss === 0 || job.interactive?.input) return
  const name = shortId(id)
  if (resumeOf(job) === undefined && job.checkpoint === undefined && !isInPlace(job.stage))
    output.progress(
      `if job ${name} is moved, it starts without the files that you write in it; \`roost get ${name} --attempt ${attempt}\` then fetches them. With --resume, they move with a job`,
      'warning',
    )
  else if (job.checkpoint && job.stage.here && !isInPlace(job.stage))
    output.progress(`keep your work in the folder of job ${name}: its $HOME and /tmp are temporary`, 'warning')
}
