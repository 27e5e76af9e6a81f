import { join } from 'node:path'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { submittedIdOf } from '../../protocol/index.ts'
import { leftOutNotes, shortId, type LeftOut } from '../../client/index.ts'
import { readHistory } from '../history.ts'

/** The status with which shells and roost's launcher report a program that they cannot find. */
export const EXIT_NOT_FOUND = 127

/**
 * Names what stayed behind when a job that has failed was submitted. Only the submitter's machine knows that. A job
 * that lacked a program has its cause, so only the paths count that `errors`, the end of its stderr, names.
 */
export function warnOfLikelyCauses(
  context: CommandContext,
  id: string,
  state: string,
  { exitCode = 0, errors = '' } = {},
): void {
  if (state !== 'failed') return
  const words = exitCode === EXIT_NOT_FOUND && errors !== '' ? errors.split(/[\s:'"`]+/) : undefined
  const isSuspect = (path: string): boolean => words?.some((word) => `/${word}/`.includes(join('/', path, '/'))) ?? true
  const kinds = Object.entries(leftOutOf(context, id) ?? {}).map(([kind, paths]: [string, string[]]) => [
    kind,
    paths.filter(isSuspect),
  ])
  for (const note of leftOutNotes(Object.fromEntries(kinds) as Partial<LeftOut>))
    context.output.progress(`job ${shortId(id)} may have failed because of what was ${note}`, 'warning')
}

/** Returns what stayed behind when a job, or the array of an element, was submitted from this machine. */
export function leftOutOf(context: CommandContext, id: string): LeftOut | undefined {
  return readHistory(context, `${submittedIdOf(id)}.left-out`) as LeftOut | undefined
}
