import type { CommandContext } from '../../../overlay/contract/index.ts'
import { submittedIdOf } from '../../protocol/index.ts'
import { leftOutNotes, shortId, type LeftOut } from '../../client/index.ts'
import { readHistory } from '../history.ts'

/** Names what stayed behind when a job that has failed was submitted. Only the submitter's machine knows that. */
export function warnOfLikelyCauses(context: CommandContext, id: string, state: string): void {
  if (state !== 'failed') return
  for (const note of leftOutNotes(leftOutOf(context, id)))
    context.output.progress(`job ${shortId(id)} may have failed because of what was ${note}`, 'warning')
}

/** Returns what stayed behind when a job, or the array of an element, was submitted from this machine. */
export function leftOutOf(context: CommandContext, id: string): LeftOut | undefined {
  return readHistory(context, `${submittedIdOf(id)}.left-out`) as LeftOut | undefined
}
